internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSSupport
internal import OpenSSLCrypto

/// Certificates that the configuration names (`certificates = "…"`), because the KMS keeps none and Java, NSS and OpenVPN
/// find a key only beside its certificate.
struct GivenCertificates: Sendable {
    private let objects: [Object]

    init(_ certificates: [Configuration.Certificate], slotID: CK_SLOT_ID, context: LibraryContext) {
        objects = certificates.flatMap { certificate in
            let hash = (try? Digest.hash(certificate.der, .sha256, in: context)) ?? []
            var description = KeyDescription(
                id: KeyID("certificate/\(Hex.text(hash))", .local), name: certificate.name, type: .certificate,
                operations: [])
            description.value = certificate.der
            description.isManageable = false
            return ObjectFactory.objects(ObjectSource(slotID: slotID, description: description, context: context))
        }
    }

    func object(_ handle: CK_OBJECT_HANDLE, in store: ObjectStore) -> Object? {
        objects.first { $0.handle == handle }.map { named($0, in: store) }
    }

    /// Those that match, without those that the KMS has as well.
    func matching(_ template: Template, in store: ObjectStore) -> [Object] {
        guard !objects.isEmpty, template.number(CKA_CLASS) ?? CKO_CERTIFICATE == CKO_CERTIFICATE else { return [] }
        return objects.map { named($0, in: store) }.filter { object in
            template.matches(object) && !store.has(certificate: object)
        }
    }

    /// With the label and id of its key, by which programs find the one from the other.
    private func named(_ certificate: Object, in store: ObjectStore) -> Object {
        guard let info = certificate.attributes.value(CKA_PUBLIC_KEY_INFO), let key = store.key(withPublicKey: info)
        else { return certificate }
        var attributes = certificate.attributes
        for type in [CKA_LABEL, CKA_ID] { key.attributes.value(type).map { attributes.set(type, $0) } }
        return certificate.with(handle: certificate.handle, session: nil, attributes: attributes)
    }
}
