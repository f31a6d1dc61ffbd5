internal import FortanixAPI
internal import Hummingbird
internal import KMSModel
internal import KMSStore
internal import KMSSupport
package import NIOCore
internal import NIOHTTP1

/// A short POST request that is here as a whole, its caller known.
package struct QuickRequest: Sendable {
    let body: ByteBuffer
    /// From the path, where the route has one.
    let kid: String?
    let principal: Principal
    let origin: RequestOrigin
}

/// What a quick handler has made.
package struct QuickAnswer: Sendable {
    /// The body of the 200 response, or an element of it.
    let json: [UInt8]
    /// Has to be recorded before the answer leaves.
    let event: AuditEvent
}

/// What a quick handler is going to do for a request.
package struct QuickWork: Sendable {
    /// Decides where it is done: another thread costs some 20 µs, and the event loop's own delays its other connections.
    package enum Length: Sendable {
        /// Tens of microseconds.
        case short
        /// Up to 300 µs: not more than the TLS handshake of a new connection, which the event loops do, too.
        case middle
        case long
    }

    let length: Length
    /// nil when it did not work: then nothing has happened.
    let perform: @Sendable () -> QuickAnswer?
}

/// The works of one request. If one of them fails, no result leaves, and the ordinary handler gets the request.
package struct QuickPlan: Sendable {
    /// At least one.
    let works: [QuickWork]
    /// Whose line they join if they have to wait.
    let owner: String
    /// The response is an array of the works' results.
    var isBatch: Bool = false
}

/// Finds out, from what is in memory and on the event loop, what a request needs; nil when that is more, or when the
/// request is refused.
///
/// What this cannot answer, also every error, is left to the route's ordinary handler, so that there is one place for
/// each sentence and each refusal's record.
package typealias QuickHandler = @Sendable (QuickRequest) throws -> QuickPlan?

/// The short way through the server, for the routes that are called thousands of times a second: no task, no router, no
/// waiting. `QuickResponder` asks it before it passes a request on.
package final class QuickRoutes: Sendable {
    /// One of them. Only ":kid" may stand for something in its path.
    package final class Route: Sendable {
        /// As the router names it.
        let name: String
        private let pattern: String
        private let begin: Substring
        private let end: Substring
        let handler: QuickHandler

        package init(_ pattern: String, _ handler: @escaping QuickHandler) {
            name = RouterPath(pattern).description
            self.pattern = pattern
            self.handler = handler
            let parts = pattern.split(separator: ":kid", omittingEmptySubsequences: false)
            begin = parts[0]
            end = parts.count > 1 ? parts[1] : ""
        }

        package func matches(_ path: String) -> Bool {
            guard begin.utf8.count < pattern.utf8.count else { return path == pattern }
            // A kid is a UUID, so "batch" in its place is another route.
            return path.utf8.count == begin.utf8.count + 36 + end.utf8.count && path.hasPrefix(begin)
                && path.hasSuffix(end)
        }

        /// What stands in the place of ":kid".
        fileprivate func kid(_ path: String) -> String? {
            guard begin.utf8.count < pattern.utf8.count else { return nil }
            let kid = path.utf8.dropFirst(begin.utf8.count).dropLast(end.utf8.count)
            return String(kid)?.lowercased()
        }
    }

    /// Bytes of a body beyond which a request is none for the short way.
    private static var bodyLimit: Int { 16_384 }

    private let routes: [Route]
    private let core: KMSCore
    private let admission: Admission
    private let limit: Int
    /// Of each event loop.
    private let turns = Locked<[ObjectIdentifier: NIOLoopBound<QuickTurn>]>([:])

    /// - Parameter limit: as that of `RequestGate`.
    package init(_ routes: [Route], core: KMSCore, limit: Int) {
        self.routes = routes
        self.core = core
        admission = core.admission
        self.limit = limit
    }

    /// The handlers of a new connection, which belong directly after its HTTP decoder.
    package func handlers(_ limits: Limits) -> [any ChannelHandler] {
        let timer = RequestTimer(limits: limits, connections: core.connections)
        return [timer, QuickResponder(self, timer)]
    }

    /// The route of a request that may take the short way once its body is here. It counts as being answered from here
    /// on; `leave` must follow.
    func enter(_ head: HTTPRequestHead) -> Route? {
        guard let route = route(for: head) else { return nil }
        guard core.metrics.addRequest() <= limit else {
            leave()
            return nil
        }
        return route
    }

    func leave() { core.metrics.inFlight.add(-1) }

    private func route(for head: HTTPRequestHead) -> Route? {
        guard head.method == .POST, head.version == .http1_1, let route = routes.first(where: { $0.matches(head.uri) })
        else { return nil }
        var length: Int?
        for (name, value) in head.headers {
            // Most others have other lengths, and need no lower-case copy.
            switch name.utf8.count {
            case 6, 7, 10, 14, 17: break
            default: continue
            }
            switch name.lowercased() {
            case "content-length": length = Int(value)
            case "connection", "expect", "transfer-encoding", "upgrade": return nil
            default: break
            }
        }
        guard let length, length <= QuickRoutes.bodyLimit, core.status.phase == .serving else { return nil }
        return route
    }

    /// As `QuickHandler`.
    func work(
        _ head: HTTPRequestHead, _ body: ByteBuffer, on route: Route, from origin: RequestOrigin
    ) -> QuickPlan? {
        guard let header = head.headers.first(name: "authorization"),
            let principal = try? admission.knownPrincipal(header, from: origin)
        else { return nil }
        return try? route.handler(
            QuickRequest(body: body, kid: route.kid(head.uri), principal: principal, origin: origin))
    }

    /// An answer leaves.
    func count(_ route: Route, since started: ContinuousClock.Instant) {
        core.metrics.requests.count(route.name, .post, 200, since: started)
    }

    /// To be called on the event loop.
    func turn(of loop: any EventLoop) -> QuickTurn {
        turns.withLock { turns in
            let id = ObjectIdentifier(loop)
            if let known = turns[id] { return known.value }
            let new = QuickTurn(loop, audit: core.audit, queue: core.keyUse)
            turns[id] = NIOLoopBound(new, eventLoop: loop)
            return new
        }
    }
}
