// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSServing
import KMSTransport

// Tests each node of a slot, and reports where the nodes differ.

extension Diagnosis {
    /// What the slot's credential sees at a node that is reachable.
    enum NodeState {
        case loginFailed
        /// The objects are nil if the listing failed.
        case loggedIn([KeyDescription]?)
    }

    private struct Node {
        var endpoint: String
        var state: NodeState
        /// Whether the test signature succeeded, by the name of the key.
        var signs: [String: Bool]
    }

    /// - Parameter names: keys to sign with; empty: every key that signs.
    mutating func nodes(of target: Target, keys names: [String]) {
        let slot = target.slot
        var nodes: [Node] = []
        for endpoint in slot.endpoints {
            node = slot.endpoints.count > 1 ? endpoint : nil
            guard let connection = network(endpoint, slot: slot) else {
                omit([.authentication, .list, .signature], slot: slot.label)
                continue
            }
            let before = steps.count
            let state = token(target, at: endpoint, connection.backend, keys: names)
            let tried = steps.dropFirst(before).filter { $0.step == .signature }
            let signs = tried.compactMap { step in step.subject.map { ($0, step.state == .ok) } }
            nodes.append(Node(endpoint: endpoint, state: state, signs: Dictionary(signs) { $0 && $1 }))
        }
        node = nil
        guard let first = nodes.first else { return }
        for other in nodes.dropFirst() { compare(first, other, of: slot) }
    }

    private mutating func compare(_ first: Node, _ other: Node, of settings: Configuration.Slot) {
        let slot = settings.label
        let choice: String =
            settings.endpointChoice == .firstHealthy ? "." : ", and remove endpoint_choice."
        let remedy: String =
            settings.remedies.outdatedNode.map { $0 + choice }
            ?? "Check that all endpoints belong to the same KMS, and that its replication works."
        let detail: String
        switch (first.state, other.state) {
        case (.loginFailed, .loggedIn): detail = "the login succeeds at \(other.endpoint), but not at \(first.endpoint)"
        case (.loggedIn, .loginFailed): detail = "the login succeeds at \(first.endpoint), but not at \(other.endpoint)"
        case (.loggedIn(let expected?), .loggedIn(let found?)):
            let differences = SecondKMSCheck.differences(
                expected, found,
                signingAtOne: found.filter { key in
                    first.signs[key.name].map { $0 != other.signs[key.name] ?? $0 } ?? false
                })
            guard !differences.isEmpty else {
                return pass(
                    .nodes, slot: slot, subject: other.endpoint,
                    "\(other.endpoint) has the same objects as \(first.endpoint)")
            }
            detail = "\(other.endpoint) differs from \(first.endpoint): \(differences.joined(separator: "; "))"
        case (.loginFailed, .loginFailed), (.loggedIn, .loggedIn):
            return omit([.nodes], slot: slot, subject: other.endpoint)
        }
        warn(.nodes, slot: slot, subject: other.endpoint, detail, remedy: remedy)
    }
}
