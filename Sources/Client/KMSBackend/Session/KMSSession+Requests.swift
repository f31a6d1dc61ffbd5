// SPDX-License-Identifier: Apache-2.0
package import KMSSupport
package import KMSTransport

extension KMSSession {
    /// Sends `request` like `route`. It also resends a change that a closing connection has lost, and lets the dialect
    /// obtain an approval.
    package func perform(
        _ request: inout HTTPRequest, doing: String, secrets: [Secret] = [], deadline: Deadline,
        lacksKey: (HTTPResponse) -> Bool = { _ in false }
    ) throws(BackendError) -> HTTPResponse {
        var failure: BackendError
        do throws(BackendError) {
            return try route(&request, doing: doing, secrets: secrets, deadline: deadline, lacksKey: lacksKey)
        } catch {
            failure = error
        }
        // Another node may be a copy of kmsd, which would not know that the first attempt has succeeded.
        if failure.delivery == .connectionClosed, !request.isRepeatable, nodes.isEmpty {
            do throws(BackendError) {
                return try route(&request, doing: doing, secrets: secrets, deadline: deadline)
            } catch {
                // Any other refusal may be due to the first attempt, whose outcome stays unknown.
                if error.cause == .approvalRequired { failure = error }
            }
        }
        guard failure.cause == .approvalRequired else { throw failure }
        let call = KMSCall(path: request.path, doing: doing, secrets: secrets)
        return try dialect.approvedResponse(to: request, after: failure, call, on: self)
    }

    /// The session that asks only this node.
    package func session(of node: Int) -> KMSSession {
        guard nodes.indices.contains(node) else { return self }
        shareLogin()
        return nodes[node]
    }
}
