internal import HTTPTypes
package import Hummingbird
internal import KMSStore

/// In front of the router: counts the requests that are being answered, and refuses those beyond the limit at once,
/// so that the others are answered in time. A server that stops says so, and the client does not send its next request
/// on a connection that is being closed. Long bodies come in as far as there is memory for them, and from strangers never.
package struct RequestGate: HTTPResponder {
    package typealias Context = KMSContext

    private let router: RouterResponder<KMSContext>
    private let core: KMSCore
    private let limit: Int
    private let bodies: BodyBudget
    private let log: RequestLog

    /// - Parameters:
    ///   - limit: of requests.
    ///   - bodyBytes: of all long bodies together.
    package init(_ router: Router<KMSContext>, core: KMSCore, limit: Int, bodyBytes: Int) {
        self.router = router.buildResponder()
        self.core = core
        self.limit = limit
        bodies = BodyBudget(limit: bodyBytes, metrics: core.metrics)
        log = RequestLog(metrics: core.metrics.requests, storage: core.storage)
    }

    package func respond(to request: Request, context: KMSContext) async throws -> Response {
        let count = core.metrics.addRequest()
        defer { core.metrics.inFlight.add(-1) }
        var response: Response
        if count > limit {
            core.metrics.requestsRefused.add()
            response = try KMSError(
                .serviceUnavailable, "The server is already handling \(limit) requests; try again soon"
            )
            .response(from: request, context: context)
        } else if request.head.hasLongBody, request.headers[.authorization] == nil {
            // Before the router, whose work takes 20 KB for each of them.
            response = try await log.handle(request, context: context) { _, _ in throw KMSError.noCredential }
        } else if request.head.hasLongBody {
            let share = bodies.share(of: request)
            defer { share.giveBack() }
            response = try await respondApart(to: request.awaiting(share, context), context)
        } else {
            response = try await router.respond(to: request, context: context)
        }
        if core.status.phase == .stopping { response.headers[.connection] = "close" }
        return response
    }

    /// In a task of its own, whose memory ends with it: that of the connection would keep what this request needed.
    private func respondApart(to request: Request, _ context: KMSContext) async throws -> Response {
        try await withThrowingTaskGroup(of: Response.self) { group in
            group.addTask { try await router.respond(to: request, context: context) }
            guard let response = try await group.next() else { throw KMSError.internalError }
            return response
        }
    }
}

extension Request {
    /// The request with a body that is asked for when it is read.
    fileprivate func awaiting(_ share: BodyBudget.Share, _ context: KMSContext) -> Request {
        var request = self
        let body = AwaitedBody(parts: body) { () throws(KMSError) in
            try share.take()
            context.askForBody()
        }
        request.body = RequestBody(asyncSequence: body)
        return request
    }
}
