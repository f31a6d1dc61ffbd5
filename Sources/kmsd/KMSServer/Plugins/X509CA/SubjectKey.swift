internal import FortanixAPI
internal import FoundationEssentials
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

/// The public key that a certificate is about.
struct SubjectKey: Sendable {
    let publicKey: PublicKey
    let type: KeyFamily

    init(_ key: LoadedKey, in context: LibraryContext) throws {
        guard key.object.objType.isAsymmetric, let kind = key.kind else {
            throw KMSError.badRequest("Field \"subject_key\": the object is not a key pair or a public key")
        }
        publicKey = try SubjectKey.publicKey(of: key, field: "subject_key", in: context)
        type = kind.family
    }

    static func publicKey(of object: LoadedKey, field: String, in context: LibraryContext) throws(KMSError) -> PublicKey
    {
        if case .seeded? = object.kind, let key = object.publicKey {
            try KeyRules.refuse(key.obstacle)
            return key
        }
        guard let key = PublicKey(ofCertificate: Array(object.object.pubKey ?? Data()), in: context) else {
            throw .badRequest(
                "Field \"\(field)\": certificates support only RSA keys of 2048 bits or more, P-256, P-384, P-521 and "
                    + "Ed25519; this key is none of them")
        }
        return key
    }
}
