internal import FortanixAPI
internal import Hummingbird
internal import KMSStore
internal import KMSSupport
internal import OpenSSLCrypto

extension WrapKeyRequest: KeyUseRequest {}
extension UnwrapKeyRequest: KeyUseRequest {}

/// POST /crypto/v1/wrapkey and /unwrapkey, with their path-style twins: keys leave and enter encrypted by other keys.
struct WrappingController {
    let core: KMSCore

    func addRoutes(to routes: RouteTable) {
        routes.onKey("wrapkey", WrapKeyRequest.self) { request, context, principal in
            try await wrap(request, context, principal)
        }
        routes.onKey(making: "unwrapkey", UnwrapKeyRequest.self) { request, context, principal in
            try await unwrap(request, context, principal)
        }
    }

    private func wrap(
        _ request: WrapKeyRequest, _ context: KMSContext, _ principal: Principal
    ) async throws -> WrapKeyResponse {
        guard request.subject == nil || request.kid == nil else {
            throw KMSError.badRequest(
                "The fields \"subject\" and \"kid\" both specify the object to wrap; send only one")
        }
        guard let descriptor = request.subject ?? request.kid.map(SobjectDescriptor.init(kid:)) else {
            throw KMSError.badRequest("Field \"subject\" is missing: it specifies the object to wrap")
        }
        let key = try await core.key(request.key, for: .wrapKey, by: principal)
        let subject = try await core.value(descriptor, for: .export, by: principal)
        let cipher = try KeyCipher(.encrypt, with: key, CipherFields(request), in: core.engine.context)
        let bytes = try KeyWrapping.bytes(
            of: subject, as: request.keyFormat, for: cipher.method, in: core.engine.context)
        let wrapped = try cipher.encrypt(bytes, field: "subject")
        try await record(subject.object, key.object, cipher.method.label, context, principal)
        return WrapKeyResponse(
            wrappedKey: .init(wrapped.cipher), iv: wrapped.iv.map { .init($0) }, tag: wrapped.tag.map { .init($0) })
    }

    /// About the key that leaves, for the groups of both; the other key has a record of its own.
    private func record(
        _ subject: Sobject, _ key: Sobject, _ how: String, _ context: KMSContext, _ principal: Principal
    ) async throws {
        let message = AuditVerb.wrapped.message(
            by: principal, "\(subject.quotedLabel) with \(key.quotedLabel)", detail: how)
        var event = AuditEvent(.cryptoOperation, message, by: principal, context).about(subject)
        if subject.kid == nil { (event.objectID, event.objectName) = (key.kid, key.name) }
        // The object's own group comes first.
        if let group = key.groupID, !event.groupIDs.contains(group) { event.groupIDs.append(group) }
        if subject.kid != nil, subject.kid != key.kid {
            let message = AuditVerb.wrappedWith.message(by: principal, key.quotedLabel, detail: how)
            event.uses = [AuditEvent(.cryptoOperation, message, by: principal, context).about(key)]
        }
        try await core.audit.record(event)
    }

    private func unwrap(
        _ request: UnwrapKeyRequest, _ context: KMSContext, _ principal: Principal
    ) async throws -> Sobject {
        let key = try await core.key(request.key, for: .unwrapKey, by: principal)
        let crypto = core.engine.context
        let cipher = try KeyCipher(.decrypt, with: key, CipherFields(request), in: crypto)
        try KeyWrapping.check(request.object.objType, for: cipher.method)
        let maker = ObjectMaker(core: core)
        let draft = try await maker.draft(request.object, .unwrapped(with: key.object), principal)
        let detail = " with \(key.object.quotedLabel) (\(cipher.method.label))"
        return try await maker.make(draft, .unwrapped, context, detail: detail) {
            let value = try cipher.decrypt(request.wrappedKey, field: "wrapped_key")
            return try KeyWrapping.material(value, request.object, cipher.method, in: crypto)
        }
    }
}

extension CipherFields {
    fileprivate init(_ request: WrapKeyRequest) {
        self.init(
            alg: request.alg, mode: request.mode, iv: request.iv, ad: request.ad, tagLen: request.tagLen,
            label: request.label)
    }

    fileprivate init(_ request: UnwrapKeyRequest) {
        self.init(
            alg: request.alg, mode: request.mode, iv: request.iv, ad: request.ad, tag: request.tag,
            label: request.label)
    }
}

extension RouteTable {
    /// POST /crypto/v1/`name` and its path-style twin, answering 201 with a new object.
    func onKey<Body: KeyUseRequest>(
        making name: String, _ type: Body.Type,
        _ handler: @escaping @Sendable (Body, KMSContext, Principal) async throws -> Sobject
    ) {
        on(.post, "/crypto/v1/" + name) { request, context, principal in
            let body = try await request.json(type, refusing: RefusedField.ofObjects)
            return try .json(try await handler(body, context, principal), status: .created)
        }
        on(.post, "/crypto/v1/keys/:kid/" + name) { request, context, principal in
            var body = try await request.json(type, refusing: RefusedField.ofObjects)
            body.key = SobjectDescriptor(kid: context.kid)
            return try .json(try await handler(body, context, principal), status: .created)
        }
    }
}
