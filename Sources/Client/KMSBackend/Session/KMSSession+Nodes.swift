// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport
internal import KMSTransport
internal import Synchronization

/// A refusal that may hold at one node only, such as an outdated copy of kmsd. The node has not executed the request.
package struct NodeRefusal: Sendable {
    /// In the order of how much the refusal tells the caller.
    package enum Cause: Comparable {
        /// The node does not know a new token: a failover came between the login and the request.
        case session
        /// The node does not accept the credential.
        case login
        /// The node lacks the key.
        case key
    }

    let cause: Cause
    let node: Int

    package init(_ cause: Cause, at node: Int) {
        self.cause = cause
        self.node = node
    }
}

/// The result of a request in one session.
enum NodeOutcome {
    case response(HTTPResponse, lacksKey: Bool)
    case failure(BackendError)

    fileprivate var refusal: NodeRefusal? {
        switch self {
        case .response(let response, let lacksKey): lacksKey ? NodeRefusal(.key, at: response.node) : nil
        case .failure(let error): error.refusal
        }
    }

    /// Whether the node has neither served nor refused the request.
    fileprivate var isInconclusive: Bool {
        guard case .failure(let error) = self, error.refusal == nil else { return false }
        return error.lacksVerdict
    }

    fileprivate func get() throws(BackendError) -> HTTPResponse {
        switch self {
        case .response(let response, _): return response
        case .failure(let error): throw error
        }
    }
}

/// Failover after a refusal. Each node is asked at most once for a request, within the request's deadline.
extension KMSSession {
    /// Returns the first result that is no refusal, or else the most informative refusal.
    ///
    /// - Parameter ask: sends the request in this session, or in that of one node.
    func askNodes(
        isRepeatable: Bool, deadline: Deadline, _ ask: (KMSSession) -> NodeOutcome
    ) throws(BackendError) -> HTTPResponse {
        var result = ask(self)
        guard let first = result.refusal else { return try result.get() }
        var cause = first.cause
        var asked = cause == .session ? [] : [first.node]
        var pending = cause == .session ? [first.node] : transport.nodes(afterRefusalBy: first.node)
        if !pending.isEmpty { shareLogin() }
        while let node = pending.first(where: { !asked.contains($0) }), !deadline.isOver {
            asked.append(node)
            let next = ask(nodes[node])
            if next.isInconclusive {
                // The node may have executed the request.
                if !isRepeatable || cause == .session { return try next.get() }
                continue
            }
            guard let refusal = next.refusal else {
                if case .failure(let error) = next, cause == .key { throw error }
                leave(first, for: node)
                return try next.get()
            }
            if refusal.cause > cause {
                (result, cause) = (next, refusal.cause)
                // This node accepts the login, at least.
                if cause == .key { leave(first, for: node) }
            }
            if refusal.cause != .session { pending = transport.nodes(afterRefusalBy: node) }
        }
        return try result.get()
    }

    /// Logs in at the node that the transport chooses, and after a refusal at the others.
    func logInAtAnyNode(_ credential: Secret, deadline: Deadline) throws(BackendError) -> SessionToken {
        do throws(BackendError) {
            return try dialect.logIn(credential, on: self, deadline: deadline)
        } catch let failure {
            guard let first = failure.refusal else { throw failure }
            for node in transport.nodes(afterRefusalBy: first.node) where !deadline.isOver {
                do throws(BackendError) {
                    let token = try dialect.logIn(credential, on: nodes[node], deadline: deadline)
                    transport.move(to: node)
                    report(first, servedBy: node)
                    return token
                } catch {
                    Log.info(error.message)
                    if error.refusal != nil, transport.nodes(afterRefusalBy: node).isEmpty { break }
                }
            }
            throw failure
        }
    }

    private func leave(_ refusal: NodeRefusal, for node: Int) {
        move(to: node)
        if refusal.cause != .session { report(refusal, servedBy: node) }
    }

    private func report(_ refusal: NodeRefusal, servedBy node: Int) {
        transport.counters.count(.failovers)
        let difference = refusal.cause == .key ? "has a key that is missing at" : "accepts a login that is refused by"
        let line =
            "the KMS nodes differ: endpoint \(node + 1) \(difference) endpoint \(refusal.node + 1), and is used now;"
            + " compare them with kmsctl doctor"
        if hasWarned.exchange(true, ordering: .relaxed) { Log.info(line) } else { Log.warning(line) }
    }
}
