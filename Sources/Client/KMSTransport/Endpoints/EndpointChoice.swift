internal import KMSSupport
internal import Synchronization

/// Which of several equivalent endpoints a request goes to first.
package enum EndpointChoice: String, Sendable, CaseIterable {
    /// The one that answered last, until it fails: connections and the session at the KMS stay warm.
    case lastGood = "last_good"
    /// Each request to the next one: the load is shared. The endpoints must know each other's sessions.
    case roundRobin = "round_robin"
    /// The first endpoint is the primary and the others are fallbacks: requests return to it when it has recovered, and
    /// its refusals are final.
    case firstHealthy = "first_healthy"
}

/// The order in which a request tries the endpoints.
final class EndpointOrder: Sendable {
    struct Candidate {
        var index: Int
        var isSetAside = false
        /// The request finds out whether an endpoint is back that others could stand in for.
        var isProbe = false
    }

    private let endpoints: [Endpoint]
    private let choice: EndpointChoice
    /// lastGood: the preferred endpoint. roundRobin: the next one, beginning anywhere. firstHealthy: the preferred
    /// fallback.
    private let position: Atomic<UInt>

    init(_ endpoints: [Endpoint], _ choice: EndpointChoice) {
        self.endpoints = endpoints
        self.choice = choice
        position = Atomic(choice == .roundRobin ? UInt.random(in: 0..<UInt(max(1, endpoints.count))) : 0)
    }

    /// All endpoints, each once: good ones, then those that are due, then those set aside, the first to come back first.
    ///
    /// - Parameter mayProbe: whether the request may be sent again if a probe does not answer.
    func candidates(mayProbe: Bool, now: UInt64 = Deadline.now) -> [Candidate] {
        guard endpoints.count > 1 else { return [Candidate(index: 0)] }
        let next =
            choice == .roundRobin
            ? position.wrappingAdd(1, ordering: .relaxed).oldValue : position.load(ordering: .relaxed)
        let first = Int(next % UInt(endpoints.count))
        var good: [Candidate] = []
        var due: [Candidate] = []
        var later: [(candidate: Candidate, until: UInt64)] = []
        var probe: Candidate?
        for rank in endpoints.indices {
            let candidate = Candidate(index: index(ofRank: rank, first: first))
            // A change must reach the primary whenever possible: at a fallback it would be lost.
            if !mayProbe, isPrimary(candidate.index) {
                good.append(candidate)
                continue
            }
            switch endpoints[candidate.index].standing(now: now) {
            case .good: good.append(candidate)
            case .due:
                // Only round robin needs a node back that ranks behind a good one.
                if due.isEmpty, choice == .roundRobin || choice == .firstHealthy && good.isEmpty { probe = candidate }
                due.append(candidate)
            case .setAside(let until): later.append((Candidate(index: candidate.index, isSetAside: true), until))
            }
        }
        later.sort { $0.until < $1.until }
        let rest = later.map(\.candidate)
        guard mayProbe, !good.isEmpty, let probe, endpoints[probe.index].claimProbe(now: now) else {
            return good + due + rest
        }
        return [Candidate(index: probe.index, isProbe: true)] + good + due.dropFirst() + rest
    }

    /// The endpoints rotate from `first`, but the primary keeps its place.
    private func index(ofRank rank: Int, first: Int) -> Int {
        guard choice == .firstHealthy else { return (first + rank) % endpoints.count }
        return rank == 0 ? 0 : 1 + (max(first, 1) + rank - 2) % (endpoints.count - 1)
    }

    func isPrimary(_ index: Int) -> Bool { choice == .firstHealthy && index == 0 }

    /// Notes a response to a request for which this order chose the endpoint.
    func prefer(_ index: Int) { if choice == .lastGood { move(to: index) } }

    func move(to index: Int) {
        guard choice != .roundRobin, let index = UInt(exactly: index) else { return }
        if position.load(ordering: .relaxed) != index { position.store(index, ordering: .relaxed) }
    }
}
