// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import KMSTransport

/// The requests that change something, and their effect on the following ones.
extension OpenBaoTransit {
    /// A write to the secrets engine whose response has no content.
    func order(
        _ path: String, _ body: JSONText? = nil, method: HTTPRequest.Method = .post, doing: String, deadline: Deadline
    ) throws(BackendError) {
        try write(method, self.path.transit(path), json: body?.finish(), doing: doing, deadline: deadline)
    }

    /// Sends a request that the leader executes.
    ///
    /// - Parameter path: the whole path.
    @discardableResult
    func write(
        _ method: HTTPRequest.Method, _ path: String, json body: consuming [UInt8]? = nil, isRepeatable: Bool = true,
        doing: String, deadline: Deadline
    ) throws(BackendError) -> HTTPResponse {
        var request: HTTPRequest = HTTPRequest(method, path, body: consume body, isRepeatable: isRepeatable)
        defer { request.wipeBody() }
        request.wantedHeader = OpenBaoLastWrite.indexHeader
        do throws(BackendError) {
            let response: HTTPResponse = try outlastingLag(deadline) { () throws(BackendError) in
                try session.perform(&request, doing: doing, deadline: deadline)
            }
            lastWrite.note(response)
            if method != .get { awaitLastWrite(at: response.node, deadline: deadline) }
            return response
        } catch {
            throw naming(path, in: error)
        }
    }

    /// The servers do not say which path a policy has denied.
    func naming(_ path: String, in error: BackendError) -> BackendError {
        var error: BackendError = error
        if error.cause == .accessRule { error.message += "; the path is \(self.path.inPolicy(whole: path))" }
        return error
    }

    /// Retries for a moment what a node without indexes may refuse only because it lacks the last write.
    func outlastingLag<Value>(_ deadline: Deadline, _ body: () throws(BackendError) -> Value) throws(BackendError)
        -> Value
    {
        while true {
            do throws(BackendError) {
                return try body()
            } catch {
                let mayBeLag: Bool = error.kind == .notFound || error.kind == .invalid
                guard mayBeLag, lastWrite.mayBeUnseen, !deadline.isOver else { throw error }
                Gate.pause(milliseconds: 50)
            }
        }
    }

    /// Waits until the node has the write, so that other sessions and programs see it there too.
    private func awaitLastWrite(at node: Int, deadline: Deadline) {
        guard let headers = lastWrite.awaitingHeaders else { return }
        let limit: Deadline = deadline.limited(toMilliseconds: 2_000)
        var request: HTTPRequest = HTTPRequest(.get, path.ownToken("lookup"))
        request.headers = headers
        // This also turns off the transport's retry, which would wait for the whole second of Retry-After.
        request.node = node
        while !limit.isOver {
            do throws(BackendError) {
                var response: HTTPResponse = try session.perform(&request, doing: "await the node", deadline: limit)
                return response.wipeBody()
            } catch {
                guard error.kind == .throttled || error.kind == .unavailable else { return }
                Gate.pause(milliseconds: 20)
            }
        }
    }
}
