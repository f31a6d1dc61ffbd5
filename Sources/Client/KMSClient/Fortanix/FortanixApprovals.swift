// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// The settings of `quorum_approval.wait_for_quorum_approval`.
package struct ApprovalWait: Sendable {
    package var isEnabled: Bool = false
    package var pollSeconds: Int = 5
    package var maxSeconds: Int = 600

    static var setting: String { "quorum_approval.wait_for_quorum_approval" }

    package init() {}
}

/// Submits a request that needs a quorum's approval, waits for the decision, and fetches the result.
final class FortanixApprovals: Sendable {
    /// An approval request as the KMS describes it.
    private struct Ticket: Decodable {
        let id: String
        let status: String
        let body: JSONValue?
        /// Only kmsd sends it.
        let digest: String?

        enum CodingKeys: String, CodingKey {
            case id = "request_id"
            case status, body, digest
        }
    }

    private struct Result: Decodable {
        let status: Int
        let body: JSONValue?
    }

    private let wait: ApprovalWait
    private let timeoutMilliseconds: Int
    /// The latest refusals, by the hash of their request. pkcs11-tool and libp11 retry a failed call in another way, which
    /// must not ask the approvers again.
    private let refusals: Locked<[Int: (error: BackendError, until: Deadline)]> = Locked([:])

    private static var path: String { "/sys/v1/approval_requests" }
    private var deadline: Deadline { Deadline(milliseconds: timeoutMilliseconds) }

    init(_ wait: ApprovalWait, timeoutMilliseconds: Int) {
        self.wait = wait
        self.timeoutMilliseconds = timeoutMilliseconds
    }

    /// Returns the response that the request gets once it is approved. Each failure is a refusal, so that no fallback
    /// serves the request in its place.
    func response(to request: HTTPRequest, after refusal: BackendError, _ call: KMSCall, on session: KMSSession)
        throws(BackendError) -> HTTPResponse
    {
        if let obstacle { throw BackendError(.forbidden, refusal.message, cause: .approvalRequired, remedy: obstacle) }
        var hasher = Hasher()
        hasher.combine(request.path)
        hasher.combine(request.body)
        let hash = hasher.finalize()
        if let last = refusals.withLock({ $0[hash] }), !last.until.isOver { throw last.error }
        defer { CallClock.restart() }
        let result: HTTPResponse
        do throws(BackendError) {
            let (ticket, node) = try submit(request, call, on: session)
            result = try decision(on: ticket, call, at: session.session(of: node), among: session)
        } catch var error {
            error.kind = .forbidden
            error.cause = .notApproved
            error.remedy =
                error.remedy
                ?? "Deny any request of this call that `kmsctl approval list` shows, and run the program again."
            refusals.withLock { [error] refusals in
                refusals = refusals.filter { !$0.value.until.isOver }
                refusals[hash] = (error, Deadline(milliseconds: 2_000))
            }
            throw error
        }
        guard !result.isSuccess else { return result }
        var error = BackendError(result, session.dialect, doing: call.doing, secrets: call.secrets)
        if error.lacksVerdict { error.kind = .forbidden }
        throw error
    }

    /// Why the caller cannot wait, as a remedy; nil if it can.
    private var obstacle: String? {
        if Gate.isTask {
            return "A handshake never waits for an approval, so keep TLS keys in a group without that policy."
        }
        guard wait.isEnabled else {
            return
                "To let PKCS#11 programs request the approval and wait for it, set \(ApprovalWait.setting).enabled = true."
        }
        return CallClock.isInCall ? nil : "A PKCS#11 program would request the approval, and wait for it."
    }

    private func submit(_ request: HTTPRequest, _ call: KMSCall, on session: KMSSession) throws(BackendError) -> (
        Ticket, node: Int
    ) {
        var draft = JSONText(reserving: 512 + request.path.utf8.count + (request.body?.count ?? 0))
        draft.add("method", request.method.rawValue)
        draft.add("operation", request.path)
        draft.add("description", "A PKCS#11 program waits up to \(wait.maxSeconds) seconds for this approval.")
        if let body = request.body { draft.add("body", raw: body) }
        var submission = HTTPRequest(.post, Self.path, body: draft.finish(), isRepeatable: false)
        defer { submission.wipeBody() }
        let doing = "\(call.doing): request the approval"
        let response = try session.route(&submission, doing: doing, secrets: call.secrets, deadline: deadline)
        let ticket = try WireJSON.decode(Ticket.self, response, doing: doing)
        guard UUID(uuidString: ticket.id) != nil else {
            throw BackendError(.protocolViolation, "\(doing): the KMS response has no usable request ID")
        }
        let digest = ticket.digest ?? ApprovalBody.digest(of: request.path, ticket.body)
        Log.announce(
            .warning,
            "waiting up to \(wait.maxSeconds) s for the approval to \(call.doing)\(digest.map { " \($0)" } ?? "")."
                + " Each approver runs: kmsctl approval approve \(ticket.id)")
        return (ticket, response.node)
    }

    /// A request that the program gives up must not stay, because its approval would still allow the operation.
    private func decision(on ticket: Ticket, _ call: KMSCall, at node: KMSSession, among all: KMSSession)
        throws(BackendError) -> HTTPResponse
    {
        let name = "\(call.doing): approval request \(ticket.id)"
        let path = "\(Self.path)/\(ticket.id)"
        do throws(BackendError) {
            return try awaitResult(path, name, at: node, among: all)
        } catch var error {
            guard error.cause != .notApproved else { throw error }
            var withdrawal = HTTPRequest(.delete, path)
            let isWithdrawn = (try? node.route(&withdrawal, doing: name, deadline: deadline)) != nil
            error.message += isWithdrawn ? ", and is withdrawn" : ", and could not be withdrawn"
            let denial = isWithdrawn ? "" : "An approver must run `kmsctl approval deny \(ticket.id)`. "
            error.remedy = denial + (error.remedy ?? "Run the program again, which requests a new approval.")
            throw error
        }
    }

    private func awaitResult(_ path: String, _ name: String, at node: KMSSession, among all: KMSSession)
        throws(BackendError) -> HTTPResponse
    {
        let end = Deadline(milliseconds: wait.maxSeconds * 1_000)
        var outage: BackendError?
        while !end.isOver {
            // A signal ends a pause early.
            let pause = end.limited(toMilliseconds: wait.pollSeconds * 1_000)
            while !pause.isOver { Gate.pause(milliseconds: pause.remaining) }
            do throws(BackendError) {
                outage = nil
                if let result = try poll(path, name, on: node) { return result }
            } catch {
                guard error.lacksVerdict || error.cause == .approvalRequired else { throw error }
                // A stricter policy reopens an approved request, and a KMS may restart while people decide.
                guard error.lacksVerdict else { continue }
                outage = error
                // A cluster's other nodes know the request. A copy of kmsd does not, so its refusal says nothing.
                if node !== all, let result = try? poll(path, name, on: all) { return result }
            }
        }
        let state = outage.map { "has no known result (\($0.message))" } ?? "was not approved"
        throw BackendError(
            .forbidden, "\(name) \(state) within \(wait.maxSeconds) s",
            remedy:
                "Run the program again when the approvers are ready, or raise \(ApprovalWait.setting).max_wait_for_secs."
        )
    }

    /// Returns nil while the request is pending.
    private func poll(_ path: String, _ name: String, on session: KMSSession) throws(BackendError) -> HTTPResponse? {
        let ticket: Ticket = try ask(.get, path, name, on: session)
        if ticket.status == "PENDING" { return nil }
        guard ticket.status != "DENIED" else {
            throw BackendError(
                .forbidden, "\(name) was denied", cause: .notApproved,
                remedy: "`kmsctl approval show \(ticket.id)` names the approver.")
        }
        let result: Result = try ask(.post, path + "/result", name, on: session)
        var body: [UInt8] = []
        if case .text(let sentence)? = result.body, result.status >= 300 {
            body = Array(sentence.utf8)
        } else if let value = result.body {
            body = try WireJSON.encode(value)
        }
        return HTTPResponse(status: result.status, contentType: "application/json", body: body)
    }

    private func ask<Answer: Decodable>(
        _ method: HTTPRequest.Method, _ path: String, _ doing: String, on session: KMSSession
    ) throws(BackendError) -> Answer {
        var request = HTTPRequest(method, path)
        var response = try session.route(&request, doing: doing, deadline: deadline)
        defer { response.wipeBody() }
        return try WireJSON.decode(Answer.self, response, doing: doing)
    }
}
