package import KMSSupport

/// The equivalent endpoints of a slot: which one gets a request, and who gets it when that one fails.
///
/// Knows no HTTP client: an attempt is a function that it is given. It sends nothing twice at the same time; a caller that
/// does says so with `Deadline.isHedged`.
package final class Endpoints: Sendable {
    /// How long one attempt may take.
    package struct Limits: Sendable {
        /// By when the answer must be there.
        package var deadline: Deadline
        /// For the name lookup, TCP and TLS together, in milliseconds.
        package var connectMilliseconds: Int
    }

    /// Sends a request to the endpoint of this index, once.
    package typealias Attempt = (Int, Limits) throws(TransportError) -> HTTPResponse

    private let endpoints: [Endpoint]
    private let order: EndpointOrder
    private let outage = Outage()
    /// How long the KMS has responded with nothing but 429.
    private let throttling = Outage()
    /// The outage as paused handshakes see it. A 500 does not end it, so they go on sharing their probes.
    private let recovery: Outage = Outage()
    private let failoverMilliseconds: Int
    private let retriesInternalErrors: Bool
    private let counters: Counters

    /// - Parameters:
    ///   - addresses: for messages; an attempt gets an index of them.
    ///   - failoverMilliseconds: how long an endpoint may be silent before another one is asked.
    package init(
        _ addresses: [String], choice: EndpointChoice, failoverMilliseconds: Int, retriesInternalErrors: Bool = false,
        counters: Counters = Counters()
    ) {
        endpoints = addresses.map { Endpoint($0) }
        order = EndpointOrder(endpoints, choice)
        self.failoverMilliseconds = failoverMilliseconds
        self.retriesInternalErrors = retriesInternalErrors
        self.counters = counters
    }

    package func perform(
        _ request: HTTPRequest, deadline: Deadline, now: UInt64 = Deadline.now, _ attempt: Attempt
    ) throws(TransportError) -> HTTPResponse {
        if let node = request.node { return try ask(node, request, deadline: deadline, now: now, attempt) }
        var run = EndpointRun(deadline: deadline)
        run.isPatient = deadline.remaining(at: now) > RetrySchedule.patienceMilliseconds
        var began = now
        while true {
            if let response = try tryEach(request, &run, now: began, attempt) { return response }
            // Throttling counts from the first 429 to the start of this attempt, so a slow response costs no retry.
            let isOpen =
                run.verdict == .later
                ? throttling.record(attemptBegan: Deadline.now, now: began)
                : outage.record(attemptBegan: began, now: Deadline.now)
            if deadline.outlastsOutages, deadline.allowsRetries, run.verdict != .later {
                Log.info("\(run.lastWords); waiting for the KMS")
                _ = recovery.record(attemptBegan: began, now: Deadline.now)
                guard recovery.awaitTurn(after: run.backoff(), before: deadline) else { return try run.result() }
            } else {
                guard let wait = run.wait(isOpen: isOpen) else { return try run.result() }
                Log.info("\(run.lastWords); retrying in \(wait) ms")
                Gate.pause(milliseconds: wait)
            }
            began = Deadline.now
        }
    }

    // MARK: After a refusal

    /// The other nodes in their listed order. None after the primary: a fallback must not undo what was revoked there.
    ///
    /// Includes nodes that are set aside, because they may be back. Omits those that have just timed out.
    package func nodes(afterRefusalBy node: Int, now: UInt64 = Deadline.now) -> [Int] {
        guard !order.isPrimary(node) else { return [] }
        return endpoints.indices.filter { index in
            guard index != node else { return false }
            guard case .setAside = endpoints[index].standing(now: now) else { return true }
            return !endpoints[index].isSilent(now: now)
        }
    }

    package func move(to node: Int) { order.move(to: node) }

    /// One attempt at the node that the caller chose, within the failover timeout.
    private func ask(
        _ node: Int, _ request: HTTPRequest, deadline: Deadline, now: UInt64, _ attempt: Attempt
    ) throws(TransportError) -> HTTPResponse {
        guard endpoints.indices.contains(node) else {
            throw TransportError(.refused, "there is no endpoint \(node)", wasNeverSent: true)
        }
        guard deadline.remaining(at: now) > 0 else {
            return try EndpointRun(deadline: deadline).result(orTimedOutAt: endpoints[node].address)
        }
        let limits = limits(for: request, deadline, EndpointOrder.Candidate(index: node), others: 1, now: now)
        return try send(request, to: node, limits, attempt)
    }

    // MARK: One round

    /// Makes one attempt and records what it shows of the node.
    private func send(
        _ request: HTTPRequest, to index: Int, _ limits: Limits, _ attempt: Attempt
    ) throws(TransportError) -> HTTPResponse {
        let began: UInt64? = limits.deadline.isHedged && endpoints.count > 1 ? Deadline.now : nil
        if let began { endpoints[index].noteRequest(at: began) }
        defer { if began != nil { endpoints[index].noteResult() } }
        do throws(TransportError) {
            var response = try attempt(index, limits)
            guard !response.isForeign(to: request) else { throw .foreign(response, endpoints[index].address) }
            response.node = index
            record(response, from: index, mayPrefer: request.node == nil)
            return response
        } catch {
            if !limits.deadline.isAbandoned {
                record(error, at: index)
            } else if let began, limits.deadline.hedgeDelay == 0 {
                let milliseconds = (Deadline.now &- began) / 1_000_000
                setAside(index, isSilence: false) {
                    "\(endpoints[index].address) did not respond in \(milliseconds) ms"
                }
            }
            throw error
        }
    }

    /// - Returns: nil when each endpoint was tried and a further round may help.
    private func tryEach(
        _ request: HTTPRequest, _ run: inout EndpointRun, now began: UInt64, _ attempt: Attempt
    ) throws(TransportError) -> HTTPResponse? {
        var candidates = order.candidates(mayProbe: request.isRepeatable, now: began)
        if run.deadline.hedgeDelay > 0 { candidates = stalledLast(candidates, for: run.deadline, now: began) }
        for (position, candidate) in candidates.enumerated() {
            let others = candidates.count - position - 1
            let address = endpoints[candidate.index].address
            let now = position == 0 ? began : Deadline.now
            guard run.deadline.remaining(at: now) > 0 else { return try run.result(orTimedOutAt: address) }
            // Another endpoint has already refused the request: do not spend time on one that failed a moment ago.
            if position > 0 || !run.deadline.outlastsOutages, run.isRefused, candidate.isSetAside {
                return run.deadline.outlastsOutages && run.verdict != .later ? nil : try run.result()
            }
            if position > 0 { Log.info("\(run.lastWords); trying \(address)") }
            let limits = limits(for: request, run.deadline, candidate, others: others, now: now)
            do throws(TransportError) {
                let response = try send(request, to: candidate.index, limits, attempt)
                var verdict = RetryVerdict(response, to: request)
                if verdict == .elsewhere, retriesInternalErrors, run.retries < 3 { verdict = .again }
                guard verdict != .final else { return response }
                run.note(response, verdict, from: address)
            } catch {
                run.note(error, of: request)
            }
            switch run.verdict {
            case .final: return try run.result()
            case .elsewhere, .again: continue
            case .later:
                // What the KMS as a whole is too busy for, another endpoint would refuse as well; unless there is no time
                // to wait. The primary also responds with 429 to a revoked credential that is tried too often.
                guard run.canWait || others == 0 || order.isPrimary(candidate.index) else { continue }
                return nil
            }
        }
        return nil
    }

    /// The order for a hedge. The node that has not responded for the longest time is the last.
    private func stalledLast(_ candidates: [EndpointOrder.Candidate], for hedge: Deadline, now: UInt64)
        -> [EndpointOrder.Candidate]
    {
        func stall(_ candidate: EndpointOrder.Candidate) -> UInt64 {
            guard let since = endpoints[candidate.index].waitingSince, hedge.suspects(requestSince: since, now: now)
            else { return 0 }
            return now - since
        }
        return candidates.map { ($0, stall($0)) }.sorted { $0.1 < $1.1 }.map(\.0)
    }

    /// While there are others to ask, an endpoint gets its share of the time and no more than the fail-over time. A
    /// request with consequences that has been sent can only be waited for, so there just connecting is limited.
    ///
    /// An endpoint that hung a moment ago gets a quarter: a TLS server may sign several times for one handshake (libp11
    /// tries ECDSA twice), and waits on its event loop.
    private func limits(
        for request: HTTPRequest, _ end: Deadline, _ candidate: EndpointOrder.Candidate, others: Int, now: UInt64
    ) -> Limits {
        let mayWait = end.outlastsOutages && others == 0
        let isSilent = !mayWait && endpoints[candidate.index].isSilent(now: now)
        let remaining = max(1, isSilent ? end.remaining(at: now) / 4 : end.remaining(at: now))
        let deadline = isSilent ? end.limited(toMilliseconds: remaining, since: now) : end
        guard others > 0, !end.isHedged || candidate.isProbe else {
            return Limits(deadline: deadline, connectMilliseconds: min(remaining, Endpoints.connectMilliseconds))
        }
        var share = min(failoverMilliseconds, max(1, remaining / (others + 1)))
        if candidate.isProbe { share = min(share, Endpoints.probeMilliseconds) }
        let connect = min(share, Endpoints.connectMilliseconds)
        guard request.isRepeatable else { return Limits(deadline: deadline, connectMilliseconds: connect) }
        return Limits(deadline: deadline.limited(toMilliseconds: share, since: now), connectMilliseconds: connect)
    }

    private static var connectMilliseconds: Int { 5_000 }
    private static var probeMilliseconds: Int { 1_000 }

    // MARK: What is learnt

    private func record(_ response: HTTPResponse, from index: Int, mayPrefer: Bool) {
        // The primary is asked first for as long as it counts as healthy, so an internal error must set it aside.
        guard !response.isOutage, response.status != 500 || !order.isPrimary(index) else {
            return setAside(index, isSilence: false) { "\(endpoints[index].address) returned \(response.status)" }
        }
        outage.end()
        if response.status != 500 { recovery.end() }
        if response.status != 429 { throttling.end() }
        // A node with an error of its own is no better choice than before.
        if mayPrefer, response.status != 500 { order.prefer(index) }
        if endpoints[index].recordAnswer() { Log.info("\(endpoints[index].address) is available again") }
    }

    private func record(_ error: TransportError, at index: Int) {
        guard error.isEndpointFailure else { return }
        setAside(index, isSilence: error.kind == .timedOut) { error.message }
    }

    private func setAside(_ index: Int, isSilence: Bool, _ reason: () -> String) {
        let wasGood = endpoints[index].recordFailure(isSilence: isSilence)
        guard wasGood, endpoints.count > 1 else { return }
        counters.count(.openedBreakers)
        Log.warning("endpoint marked unavailable: \(reason())")
    }
}

/// One request on its way through the endpoints.
private struct EndpointRun {
    let deadline: Deadline
    private(set) var verdict = RetryVerdict.again
    private var address = ""
    private var response: HTTPResponse?
    private var error: TransportError?
    /// Some endpoint failed in a way that may pass.
    private var mayPass = false
    private var schedule = RetrySchedule()

    /// The caller allows more time than a handshake would, so it waits for the end of a throttling.
    var isPatient: Bool = false

    var retries: Int { schedule.count }

    init(deadline: Deadline) { self.deadline = deadline }

    /// - Parameter verdict: that of the response.
    mutating func note(_ response: HTTPResponse, _ verdict: RetryVerdict, from address: String) {
        (self.response, self.address, error) = (response, address, nil)
        self.verdict = verdict
        if verdict == .again || verdict == .later { mayPass = true }
    }

    mutating func note(_ error: TransportError, of request: HTTPRequest) {
        (response, self.error) = (nil, error)
        verdict = RetryVerdict(error, of: request)
        if verdict == .again { mayPass = true }
    }

    /// What the last attempt ended with, in words.
    var lastWords: String {
        if let error { return error.message }
        return response.map { "\(address) returned \($0.status)" } ?? ""
    }

    /// The KMS has answered, and not that it is away.
    var isRefused: Bool { response.map { !$0.isOutage } ?? false }

    /// Whether the time that the KMS asks for (Retry-After) fits before the deadline.
    var canWait: Bool { (response?.retryAfterSeconds ?? 0) < deadline.remaining / 1_000 }

    /// Milliseconds until the next round, or nil when there shall be none.
    ///
    /// - Parameter isOpen: whether a lost or throttling KMS is still waited for.
    mutating func wait(isOpen: Bool) -> Int? {
        defer { mayPass = false }
        let isAllowed: Bool
        if verdict == .later {
            isAllowed =
                isOpen || response?.retryAfterSeconds != nil || schedule.count + 1 < RetrySchedule.maximumThrottled
            if !isAllowed, isPatient { return schedule.longWait(before: deadline) }
        } else {
            isAllowed = isOpen && mayPass
        }
        return schedule.wait(isAllowed: isAllowed, requested: response?.retryAfterSeconds, before: deadline)
    }

    /// The pause of a caller that outlasts outages. A KMS that responds with its own error gets fewer retries.
    mutating func backoff() -> Int {
        schedule.next(limit: isRefused ? 1_000 : 250, requested: response?.retryAfterSeconds)
    }

    func result() throws(TransportError) -> HTTPResponse {
        if let response { return response }
        throw error ?? TransportError(.timedOut, "no endpoint was tried", wasNeverSent: true)
    }

    /// When the time is over before the next attempt.
    func result(orTimedOutAt address: String) throws(TransportError) -> HTTPResponse {
        guard response == nil, error == nil else { return try result() }
        throw TransportError(.timedOut, "\(address): no time left for a request", wasNeverSent: true)
    }
}
