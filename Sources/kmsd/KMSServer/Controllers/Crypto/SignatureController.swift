internal import FortanixAPI
internal import Hummingbird
internal import KMSModel
internal import KMSStore
internal import NIOCore
internal import OpenSSLCrypto

/// POST /crypto/v1/sign, /verify and /digest, with the older path-style twins under /crypto/v1/keys/{kid}.
///
/// Signatures with known keys are made in `quickSign`, on the event loops where that takes less time than to change the
/// thread or little more.
struct SignatureController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.onKey("sign", quick: quickSign, read: { try await $0.signRequest() }) { request, context, principal in
            Response(json: try await sign(request, context, principal).json)
        }
        routes.onKey("verify", VerifyRequest.self) { request, context, principal in
            try await verify(request, context, principal)
        }
        routes.on(.post, "/crypto/v1/digest") { request, _, _ in
            let body = try await request.json(DigestRequest.self)
            guard body.alg != .ssl3 else { throw KMSError.badRequest("Field \"alg\": SSL3 is not a digest") }
            return try .json(DigestResponse(digest: .init(try core.engine.digest(body.data, body.alg))))
        }
    }

    func sign(_ request: SignRequest, _ context: KMSContext, _ principal: Principal) async throws -> SignResponse {
        let key = try await core.key(request.key, for: .sign, by: principal)
        let signing = try Signing(request, key, core.engine)
        let answer = try await core.compute(with: key, for: principal, context) { try signing.answer() }
        try await core.audit.record(signing.event(context.origin, principal, core))
        return answer
    }

    private func quickSign(_ request: QuickRequest) throws -> QuickPlan? {
        guard core.audit.flush == .soon, var body = SignRequest(plain: request.body) else { return nil }
        if let kid = request.kid { body.key = SobjectDescriptor(kid: kid) }
        return try work(body, of: request, index: nil).map { QuickPlan(works: [$0], owner: request.principal.id) }
    }

    func quickSignBatch(_ request: QuickRequest) throws -> QuickPlan? {
        guard core.audit.flush == .soon else { return nil }
        let items = request.body.withUnsafeReadableBytes {
            $0.withMemoryRebound(to: UInt8.self) { SignRequest.list(plain: $0) }
        }
        guard let items else { return nil }
        let works = try items.enumerated().compactMap { try work($1, of: request, index: $0) }
        return works.count == items.count ? QuickPlan(works: works, owner: request.principal.id, isBatch: true) : nil
    }

    /// - Parameter index: the position in a batch.
    private func work(_ body: SignRequest, of request: QuickRequest, index: Int?) throws -> QuickWork? {
        guard let key = try core.knownKey(body.key, for: .sign, by: request.principal) else { return nil }
        let signing = try Signing(body, key, core.engine)
        return QuickWork(length: key.length) {
            [core, origin = request.origin, principal = request.principal] in
            guard let answer = try? signing.answer() else { return nil }
            let event = signing.event(origin, principal, core)
            guard let index else { return QuickAnswer(json: answer.json.finish(), event: event) }
            var result = JSONText()
            result.add("status", 200)
            result.add("index", index)
            result.add("body", answer.json)
            return QuickAnswer(json: result.finish(), event: event)
        }
    }

    func verify(_ request: VerifyRequest, _ context: KMSContext, _ principal: Principal) async throws -> VerifyResponse
    {
        let key = try await core.key(request.key, for: .verify, by: principal)
        let rules = try SignatureRules(key: key, request, engine: core.engine)
        guard let publicKey = key.publicKey else { throw KMSError.badRequest("The object has no public key") }
        let result = try await core.compute(with: key, for: principal, context) {
            try publicKey.verify(rules.input, signature: Array(request.signature), algorithm: rules.algorithm)
        }
        try await core.recordUse(.verified, key.object, rules.algorithm.label, context, principal)
        return VerifyResponse(kid: key.object.kid, result: result)
    }
}

/// A signature that is allowed and possible.
private struct Signing: Sendable {
    private let key: LoadedKey
    private let rules: SignatureRules

    init(_ request: SignRequest, _ key: LoadedKey, _ engine: CryptoEngine) throws {
        self.key = key
        rules = try SignatureRules(key: key, request, engine: engine)
    }

    func answer() throws -> SignResponse {
        let signature = try key.sign(rules.input, algorithm: rules.algorithm)
        return SignResponse(kid: key.object.kid, signature: .init(signature))
    }

    func event(_ origin: RequestOrigin, _ principal: Principal, _ core: KMSCore) -> AuditEvent {
        core.use(.signed, key.object, rules.algorithm.label, origin, principal)
    }
}
