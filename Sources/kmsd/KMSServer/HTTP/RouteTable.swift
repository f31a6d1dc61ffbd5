package import HTTPTypes
package import Hummingbird
package import KMSStore

/// Collects the routes of all controllers, so that a known path with another method is 405 and not 404.
package final class RouteTable {
    package typealias OpenHandler = @Sendable (Request, KMSContext) async throws -> Response
    package typealias Handler = @Sendable (Request, KMSContext, Principal) async throws -> Response

    private let router = Router(context: KMSContext.self, options: .autoGenerateHeadEndpoints)
    private let admission: Admission
    private let metrics: RequestMetrics
    /// Of each path. Its parameters begin with a colon.
    package private(set) var methods: [String: [HTTPRequest.Method]] = [:]
    /// What browsers load, beside the API.
    private var pages: [String: [HTTPRequest.Method]] = [:]
    /// The routes that have a short way, too.
    package private(set) var quick: [QuickRoutes.Route] = []

    /// - Parameter metrics: where its requests are counted; else with those of the KMS.
    package init(core: KMSCore, metrics: RequestMetrics? = nil) {
        admission = core.admission
        self.metrics = metrics ?? core.metrics.requests
        router.add(middleware: RequestLog(metrics: self.metrics, storage: core.storage))
    }

    /// Any other route would let a service act as its app, for example vote or report.
    private static var routesOfServices: [String] {
        ["GET /crypto/v1/keys", "GET /crypto/v1/keys/:kid", "POST /crypto/v1/keys/info"]
            + ["", "keys/:kid/", "keys/batch/"].flatMap {
                ["POST /crypto/v1/\($0)sign", "POST /crypto/v1/\($0)verify"]
            }
    }

    /// A route that anybody may call.
    package func open(_ method: HTTPRequest.Method, _ path: String, _ handler: @escaping OpenHandler) {
        methods[path, default: []].append(method)
        router.on(RouterPath(path), method: method) { request, context in try await handler(request, context) }
    }

    /// Something to be loaded by a browser, for anybody.
    func page(_ path: String, _ answer: @escaping @Sendable (Request) -> Response) {
        pages[path] = [.get]
        router.on(RouterPath(path), method: .get) { request, _ in answer(request) }
    }

    /// A route for authenticated apps and users. What they are refused is recorded here, for all routes.
    ///
    /// - Parameter quick: answers what it can before `handler` is asked; for POST.
    package func on(
        _ method: HTTPRequest.Method, _ path: String, quick: QuickHandler? = nil, _ handler: @escaping Handler
    ) {
        if let quick { self.quick.append(QuickRoutes.Route(path, quick)) }
        let isForServices = Self.routesOfServices.contains("\(method) \(path)")
        open(method, path) { [admission] request, context in
            try await admission.admit(request, context) { request, principal in
                // Lists show the last use. Web servers read too often to commit for them.
                if method == .get, principal.isUserOrAdministrative {
                    try? await admission.authenticator.audit.settle()
                }
                do {
                    guard isForServices || principal.service == nil else {
                        throw KMSError.forbidden(
                            "Requested operation is not allowed: a service's credential only signs")
                    }
                    return try await handler(request, context, principal)
                } catch let error as KMSError where error.status == .forbidden {
                    try await admission.authenticator.audit.record(
                        AuditEvent(refusal: error, of: "\(method) \(path)", by: principal, context))
                    throw error
                }
            }
        }
    }

    /// The router, with a 405 for every method that a path does not have.
    package func build() -> Router<KMSContext> {
        let methods = methods.merging(pages) { first, _ in first }
        metrics.prepare(methods)
        let all: [HTTPRequest.Method] = [.get, .post, .put, .patch, .delete, .head, .options]
        for (path, allowed) in methods {
            let names = allowed.map(\.rawValue).joined(separator: ", ")
            for method in all where !allowed.contains(method) && !(method == .head && allowed.contains(.get)) {
                router.on(RouterPath(path), method: method) { request, context in
                    var response = try KMSError(.methodNotAllowed, "\(method) is not allowed here; use \(names)")
                        .response(from: request, context: context)
                    response.headers[.allow] = names
                    return response
                }
            }
        }
        return router
    }
}
