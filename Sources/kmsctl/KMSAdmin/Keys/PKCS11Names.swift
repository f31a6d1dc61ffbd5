import CommandSupport
import FortanixAPI
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// How PKCS#11 programs and NGINX name an object of the KMS.
struct PKCS11Names {
    /// RFC 7512.
    var uri: String?
    /// By the engine.
    var nginx: String?
    /// By the provider; NGINX 1.29 and later.
    var nginxStore: String?
    /// CKA_LABEL.
    var label: String?
    /// CKA_ID.
    let id: [UInt8]?

    /// - Parameters:
    ///   - publicKey: the SubjectPublicKeyInfo of a key pair or certificate.
    ///   - isOnlyToken: libp11 looks for a label alone in one token.
    init(_ key: Sobject, publicKey: [UInt8]?, token: String, isOnlyToken: Bool) {
        let storedID = key.customMetadata?[PKCS11Metadata.id].flatMap(PercentCoding.decode)
        self.id = storedID ?? publicKey.flatMap(Self.defaultID)
        guard let name = key.name else { return }
        let type: String
        switch key.objType.category {
        case .keyPair: type = key.publicOnly ? "public" : "private"
        case .certificate: type = "cert"
        case .secretKey,
            .unsupported where key.objType == .des:
            type = "secret-key"
        case .opaque, .unsupported: type = "data"
        }
        let stored = key.customMetadata?[PKCS11Metadata.label].map { PercentCoding.decode($0) ?? Array($0.utf8) }
        label = stored.map { String(decoding: $0, as: UTF8.self) } ?? name
        // Other objects may have the same label, and one of them has it as its name.
        let isNamedByLabel = label == name
        // A rotation gives the label to the next version, and leaves the ID, so a URI with both would find nothing. Only
        // the ID still finds the key for data that is encrypted.
        let decrypts = !key.keyOps.values.isDisjoint(with: [.decrypt, .unwrapKey, .agreeKey])
        let isOwnID = storedID == key.kid.map { Array($0.utf8) }
        var uri = "pkcs11:token=\(PercentCoding.encode(token.utf8))"
        if let id, !id.isEmpty, !isNamedByLabel || storedID != nil && (decrypts || isOwnID) {
            uri += ";id=" + id.map { "%" + Hex.text([$0]).uppercased() }.joined()
        } else {
            // The label of such a key may select another one.
            guard isNamedByLabel || type != "secret-key" else { return }
            uri += ";object=\(PercentCoding.encode(stored ?? Array(name.utf8)))"
        }
        uri += ";type=\(type)"
        self.uri = uri
        guard type == "private" else { return }
        nginxStore = "ssl_certificate_key \"store:\(uri)\";"
        // An engine cannot load a key of a newer algorithm.
        guard ParameterSet.of(key.objType, bits: key.keySize) == nil else { return }
        // libp11 takes a label as it is; one that NGINX's parser would cut goes into the URI form instead.
        let isPlain =
            isOnlyToken && isNamedByLabel
            && name.utf8.allSatisfy { byte in byte > 0x20 && byte < 0x7F && !"\"'\\;{}#$%".utf8.contains(byte) }
        nginx =
            isPlain
            ? "ssl_certificate_key engine:pkcs11:label_\(name);" : "ssl_certificate_key \"engine:pkcs11:\(uri)\";"
    }

    /// The CKA_ID of a key for which the KMS stores none.
    private static func defaultID(ofPublicKey info: [UInt8]) -> [UInt8]? {
        try? PublicKey.identifier(subjectPublicKeyInfo: info, in: ToolContext.get())
    }
}
