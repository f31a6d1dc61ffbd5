internal import KMSModel

/// A key as Transit describes it, with all its versions.
struct OpenBaoKey: Decodable {
    /// Of a key pair; of a secret key there is only a time.
    struct Version: Decodable {
        /// PEM; of Ed25519 the bare bytes in base64.
        var publicKey: String?
        /// PEM; empty: none.
        var certificateChain: String?
        var creationTime: String?

        private enum CodingKeys: String, CodingKey {
            case publicKey = "public_key"
            case certificateChain = "certificate_chain"
            case creationTime = "creation_time"
        }

        init(from decoder: any Decoder) throws {
            guard let container = try? decoder.container(keyedBy: CodingKeys.self) else {
                creationTime = (try? UInt32(from: decoder)).map { Timestamp(seconds: Int64($0)).rfc3339 }
                return
            }
            creationTime = try container.decodeIfPresent(String.self, forKey: .creationTime)
            publicKey = try container.decodeIfPresent(String.self, forKey: .publicKey)
            certificateChain = try container.decodeIfPresent(String.self, forKey: .certificateChain)
        }
    }

    var type: String
    /// Each use needs a context, from which the key proper follows.
    var isDerived: Bool?
    var isExportable: Bool?
    var isImported: Bool?
    var isDeleted: Bool?
    var allowsDeletion: Bool?
    /// In bytes, of HMAC keys.
    var size: Int?
    var latestVersion: Int
    /// The first that may decrypt, and the first that is shown.
    var firstForDecryption: Int?
    /// The first that may sign; 0: each may.
    var firstForSigning: Int?
    /// By number.
    var versions: [String: Version]?

    private enum CodingKeys: String, CodingKey {
        case type
        case isDerived = "derived"
        case isExportable = "exportable"
        case isImported = "imported_key"
        case isDeleted = "soft_deleted"
        case allowsDeletion = "deletion_allowed"
        case size = "key_size"
        case latestVersion = "latest_version"
        case firstForDecryption = "min_decryption_version"
        case firstForSigning = "min_encryption_version"
        case versions = "keys"
    }
}

/// The types of keys that PKCS#11 programs can use.
struct OpenBaoKeyType {
    let name: String
    let type: ObjectType
    /// 0: the key says it.
    var bits = 0
    var curve: EllipticCurve?

    static var all: [OpenBaoKeyType] {
        [
            OpenBaoKeyType(name: "rsa-2048", type: .rsa, bits: 2_048),
            OpenBaoKeyType(name: "rsa-3072", type: .rsa, bits: 3_072),
            OpenBaoKeyType(name: "rsa-4096", type: .rsa, bits: 4_096),
            OpenBaoKeyType(name: "ecdsa-p256", type: .ec, bits: 256, curve: .nistP256),
            OpenBaoKeyType(name: "ecdsa-p384", type: .ec, bits: 384, curve: .nistP384),
            OpenBaoKeyType(name: "ecdsa-p521", type: .ec, bits: 521, curve: .nistP521),
            OpenBaoKeyType(name: "ed25519", type: .ec, bits: 256, curve: .ed25519),
            OpenBaoKeyType(name: "aes128-gcm96", type: .aes, bits: 128),
            OpenBaoKeyType(name: "aes256-gcm96", type: .aes, bits: 256),
            OpenBaoKeyType(name: "hmac", type: .hmac),
        ]
            + KeyFamily.mldsa.row.parameterSets.map {
                OpenBaoKeyType(name: "mldsa" + $0.name.suffix(3), type: .mldsa, bits: $0.bits)
            }
    }

    /// nil: none that a program could use.
    static func named(_ name: String) -> OpenBaoKeyType? { all.first { $0.name == name } }
}
