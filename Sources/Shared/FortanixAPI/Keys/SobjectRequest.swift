package import FoundationEssentials
package import KMSModel

/// Body of generate (POST /crypto/v1/keys), import (PUT, with `value`) and update (PATCH).
package struct SobjectRequest: Codable, Sendable {
    package var name: String?
    package var description: String?
    package var objType: ObjectType? { didSet { if let size { keySize = size } } }
    /// In bits. For ML-DSA, the request has the parameter set instead.
    package var keySize: Int? {
        get { (objType ?? .mldsa == .mldsa ? mldsa?.set.bits : nil) ?? size }
        set {
            mldsa = MLDSAOptions(objType, bits: newValue)
            size = mldsa == nil ? newValue : nil
        }
    }
    private var size: Int?
    private var mldsa: MLDSAOptions?
    package var pubExponent: Int?
    package var ellipticCurve: EllipticCurve?
    package var groupID: String?
    package var keyOps: KeyOperations?
    package var customMetadata: [String: String]?
    package var enabled: Bool?
    package var value: Data?
    package var transient: Bool?
    package var state: ObjectState?
    package var activationDate: Timestamp?
    package var deactivationDate: Timestamp?
    package var rsa: RSAOptions?
    /// What the key check value of an imported or unwrapped AES or DES3 key must be, in hexadecimal digits.
    package var kcv: String?

    package enum CodingKeys: String, CodingKey {
        case name, description
        case objType = "obj_type"
        case size = "key_size"
        case pubExponent = "pub_exponent"
        case ellipticCurve = "elliptic_curve"
        case groupID = "group_id"
        case keyOps = "key_ops"
        case customMetadata = "custom_metadata"
        case enabled, value, transient, state
        case activationDate = "activation_date"
        case deactivationDate = "deactivation_date"
        case rsa, mldsa, kcv
    }

    package init() {}
}

/// The field `mldsa`: `{"param_set": "MlDsa65"}`.
struct MLDSAOptions: Codable, Sendable {
    let set: ParameterSet

    private enum CodingKeys: String, CodingKey { case set = "param_set" }

    private static func name(_ set: ParameterSet) -> String { "MlDsa" + set.name.suffix(2) }

    init?(_ type: ObjectType?, bits: Int?) {
        guard type == .mldsa, let set = ParameterSet.of(type, bits: bits) else { return nil }
        self.set = set
    }

    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        let (name, sets) = (try container.decode(String.self, forKey: .set), KeyFamily.mldsa.row.parameterSets)
        guard let set = sets.first(where: { Self.name($0) == name }) else {
            throw DecodingError.dataCorruptedError(
                forKey: .set, in: container,
                debugDescription: "use one of " + sets.map(Self.name).joined(separator: ", "))
        }
        self.set = set
    }

    func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(Self.name(set), forKey: .set)
    }
}

/// List answer with `with_metadata=true`.
package struct SobjectPage: Codable, Sendable {
    package struct Metadata: Codable, Sendable {
        package var totalCount: Int?
        package var filteredCount: Int?

        package enum CodingKeys: String, CodingKey {
            case totalCount = "total_count"
            case filteredCount = "filtered_count"
        }

        package init(totalCount: Int?, filteredCount: Int?) {
            self.totalCount = totalCount
            self.filteredCount = filteredCount
        }
    }

    package var metadata: Metadata
    package var items: [Sobject]

    package init(metadata: Metadata, items: [Sobject]) {
        self.metadata = metadata
        self.items = items
    }
}
