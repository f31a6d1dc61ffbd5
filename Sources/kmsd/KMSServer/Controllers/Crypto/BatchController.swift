internal import FortanixAPI
internal import FoundationEssentials
internal import GRDB
internal import HTTPTypes
internal import Hummingbird
internal import KMSStore
internal import Logging

/// POST /crypto/v1/keys/batch/{sign,verify,encrypt,decrypt,mac,macverify}: many requests of one kind in an array. The
/// answer is 200 with a status for each, in the same order.
///
/// Every item is checked against the caller's rights and recorded as if it had come alone. A batch whose JSON does not
/// fit is refused as a whole, before anything is done.
struct BatchController {
    /// Items of one batch, of either kind.
    static var limit: Int { 1000 }
    /// So many signatures run side by side, as single requests would: on all cores, and with shared flushes of the log.
    private static var maxConcurrent: Int { 64 }

    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        let signatures = SignatureController(core: core)
        let ciphers = CipherController(core: core)
        let macs = MACController(core: core)
        on("sign", routes, SignRequest.self, quick: signatures.quickSignBatch) { try await signatures.sign($0, $1, $2) }
        on("verify", routes, VerifyRequest.self) { try await signatures.verify($0, $1, $2) }
        on("encrypt", routes, KeyedRequest<EncryptRequest>.self) { try await ciphers.encrypt($0.whole, $1, $2) }
        on("decrypt", routes, KeyedRequest<DecryptRequest>.self) { try await ciphers.decrypt($0.whole, $1, $2) }
        on("mac", routes, MACRequest.self) { try await macs.make($0, $1, $2) }
        on("macverify", routes, MACVerifyRequest.self) { try await macs.verify($0, $1, $2) }
    }

    private func on<Item: Decodable & Sendable, Body: Encodable & Sendable>(
        _ name: String, _ routes: RouteTable, _ type: Item.Type, quick: QuickHandler? = nil,
        _ handler: @escaping @Sendable (Item, KMSContext, Principal) async throws -> Body
    ) {
        let path = "/crypto/v1/keys/batch/" + name
        let signs = type == SignRequest.self
        routes.on(.post, path, quick: quick) { request, context, principal in
            let items = try await request.json([Item].self)
            try BatchController.checkCount(items.count)
            @Sendable func run(_ position: Int, as caller: () async throws -> Principal) async throws -> BatchResult<
                Body
            > {
                let index = signs ? position : nil
                do {
                    return BatchResult(
                        status: 200, index: index, body: try await handler(items[position], context, caller()))
                } catch {
                    let error = try refusal(error, context)
                    if error.status == .forbidden {
                        try await core.audit.record(
                            AuditEvent(refusal: error, of: "POST \(path)", by: principal, context))
                    }
                    return BatchResult(status: error.status.code, index: index, error: error.message)
                }
            }
            var results: [BatchResult<Body>] = []
            if signs, items.count <= BatchController.maxConcurrent {
                try await withThrowingTaskGroup { group in
                    for position in items.indices { group.addTask { try await run(position) { principal } } }
                    for try await result in group { results.append(result) }
                }
                // Otherwise a client would repeat each item as a request of its own.
                if let error = results.first?.error, results.allSatisfy({ $0.status == 503 }) {
                    throw KMSError(.serviceUnavailable, error)
                }
                return try .json(results.sorted { $0.index ?? 0 < $1.index ?? 0 })
            }
            for position in items.indices {
                let result = try await run(position) {
                    if let last = results.last, last.status == 401 { throw KMSError(.unauthorized, last.error ?? "") }
                    // Those before may have taken seconds, in which rights were withdrawn.
                    return try await core.admission.principal(of: request, context)
                }
                results.append(result)
            }
            return try .json(results)
        }
    }

    static func checkCount(_ count: Int) throws(KMSError) {
        guard count <= limit else {
            throw KMSError(.contentTooLarge, "The batch has \(count) items; the maximum is \(limit)")
        }
    }

    /// As the item would have been answered alone.
    private func refusal(_ error: any Error, _ context: KMSContext) throws -> KMSError {
        switch error {
        case let error as KMSError:
            return error
        case is CancellationError:
            throw error
        case let error as DatabaseError:
            // The whole server is in trouble; the request's own answer says so.
            throw error
        default:
            context.logger.error("an item of a batch failed", metadata: ["error": "\(error)"])
            return .internalError
        }
    }
}
