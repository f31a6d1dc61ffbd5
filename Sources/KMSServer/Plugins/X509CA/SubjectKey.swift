internal import FortanixAPI
internal import FoundationEssentials
internal import KMSModel
internal import KMSStore
internal import OpenSSLCrypto

/// The public key that a certificate is about.
struct SubjectKey: Sendable {
    let publicKey: PublicKey
    let type: KeyUsages.KeyType

    init(_ key: LoadedKey, in context: LibraryContext) throws {
        guard key.object.objType.isAsymmetric, let info = key.object.pubKey else {
            throw KMSError.badRequest("Field \"subject_key\": the object is not an RSA or EC key")
        }
        publicKey = try SubjectKey.publicKey(info, field: "subject_key", in: context)
        type = key.object.objType == .rsa ? .rsa : key.object.ellipticCurve == .ed25519 ? .ed25519 : .ecdsa
    }

    /// - Parameter info: DER SubjectPublicKeyInfo.
    static func publicKey(_ info: Data, field: String, in context: LibraryContext) throws(KMSError) -> PublicKey {
        guard let key = PublicKey(ofCertificate: Array(info), in: context) else {
            throw .badRequest(
                "Field \"\(field)\": certificates support only RSA keys of 2048 bits or more, P-256, P-384, P-521 and "
                    + "Ed25519; this key is none of them")
        }
        return key
    }
}
