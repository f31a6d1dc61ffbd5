internal import FortanixAPI
internal import KMSModel
internal import KMSStore
internal import KMSSupport
internal import OpenSSLCrypto

/// Issues end-entity certificates for keys of the KMS, as the vendor's plugin of the same name does.
///
/// Besides its five inputs there are `dns_names`, `ip_addresses`, `key_usage` and `extended_key_usage`, without which no
/// current TLS client accepts a certificate. The certificate is answered as PEM and not stored.
struct X509CAPlugin: NativePlugin {
    static var name: String { "x509-ca" }

    init() {}

    func run(_ input: JSONValue?, _ call: PluginCall) async throws -> PluginOutcome {
        let request = try X509CARequest(input)
        let subject = try await call.key(request.subjectKey, field: "subject_key", for: .read)
        let authority = try await call.key(request.issuerCertificate, field: "issuer_cert", for: .read)
        let issuer = try await call.key(request.issuerKey, field: "issuer_key", for: .sign)
        try checkTrusted(subject.object, field: "subject_key")
        try checkTrusted(authority.object, field: "issuer_cert")
        let key = try IssuingKey(issuer, digest: request.digest, engine: call.core.engine)
        let (certificate, number) = try await call.core.compute(with: issuer, for: call.principal, call.context) {
            try issue(request, subject, authority, key, call.core.engine.context)
        }
        let serial = Hex.text(number)
        try await call.core.recordUse(
            .signedCertificate, issuer.object, key.algorithm.label, call.context,
            call.principal, issued: "\(serial) with ")
        return PluginOutcome(
            value: .text(String(decoding: try certificate.pem(), as: UTF8.self)),
            summary: "issued certificate \(serial) for \(subject.object.quotedReference), signed with "
                + "\(issuer.object.quotedReference), issuer \(authority.object.quotedReference)",
            groups: [subject, authority, issuer].compactMap(\.object.groupID))
    }

    /// Nobody is told to trust a key that was revoked, nor by a CA that was. The issuer's key is Active, or it would not
    /// sign.
    private func checkTrusted(_ object: Sobject, field: String) throws(KMSError) {
        let state = object.state ?? .active
        guard object.enabled, state == .active || state == .preActive else {
            throw KMSError.forbidden(
                "Requested operation is not allowed: field \"\(field)\": \(object.quotedLabel) is "
                    + (object.enabled ? "in state \(state.rawValue)" : "disabled")
            ).about(object)
        }
    }

    private func issue(
        _ request: X509CARequest, _ subject: LoadedKey, _ authority: LoadedKey, _ issuingKey: IssuingKey,
        _ context: LibraryContext
    ) throws -> (certificate: Certificate, serialNumber: [UInt8]) {
        let subjectKey = try SubjectKey(subject, in: context)
        let parent = try IssuerCertificate(authority.object, key: issuingKey, in: context)
        let usages = try KeyUsages(request.keyUsage, extended: request.extendedKeyUsage, for: subjectKey.type)
        let now = Timestamp.now.seconds
        let draft = try CertificateDraft(
            of: subjectKey.publicKey, subject: request.subject.name, names: request.names.all, usages: usages.keyUsage,
            purposes: usages.purposes, validity: now...parent.end(of: request.lifetime, from: now),
            issuer: parent.certificate, in: context)
        let certificate = try issuingKey.sign(draft, issuer: parent.certificate)
        try parent.check(certificate, for: usages.verifiablePurposes)
        return (certificate, draft.serialNumber)
    }
}

extension Sobject {
    /// For messages that name several objects: name and id.
    fileprivate var quotedReference: String { quotedLabel + (kid.map { " (\($0))" } ?? "") }
}
