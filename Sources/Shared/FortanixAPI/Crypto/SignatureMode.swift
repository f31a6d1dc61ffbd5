package import KMSModel

/// `mode` of a signature. For RSA it is `{"PKCS1_V15":{}}` or `{"PSS":{"mgf":{"mgf1":{"hash":"SHA256"}}}}`.
package enum SignatureMode: Codable, Sendable, Equatable {
    case pkcs1V15
    /// nil: the KMS's default, MGF1 with SHA-256.
    case pss(mgf: HashAlgorithm?)
    /// For ML-DSA: `{"variant":"PURE"}` or `{"variant":"EXTERNAL_MU"}`.
    case variant(String)

    private struct MGF1: Codable { var hash: HashAlgorithm? }
    private struct MGF: Codable { var mgf1: MGF1? }
    private struct PSS: Codable { var mgf: MGF? }
    private struct Empty: Codable {}
    private enum CodingKeys: String, CodingKey {
        case pkcs1V15 = "PKCS1_V15"
        case pss = "PSS"
        case variant
    }

    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        switch (container.contains(.pkcs1V15), container.contains(.pss)) {
        case (true, false): self = .pkcs1V15
        case (false, true):
            self = .pss(mgf: try container.decodeIfPresent(PSS.self, forKey: .pss)?.mgf?.mgf1?.hash)
        case (false, false) where container.contains(.variant):
            self = .variant(try container.decode(String.self, forKey: .variant))
        default:
            throw DecodingError.dataCorrupted(
                .init(
                    codingPath: decoder.codingPath,
                    debugDescription: "mode must be either PKCS1_V15 or PSS, or have a variant"))
        }
    }

    package func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        switch self {
        case .variant(let name): try container.encode(name, forKey: .variant)
        case .pkcs1V15: try container.encode(Empty(), forKey: .pkcs1V15)
        case .pss(let mgf):
            try container.encode(PSS(mgf: mgf.map { MGF(mgf1: MGF1(hash: $0)) }), forKey: .pss)
        }
    }
}

extension JSONText {
    /// Writes what `encode(to:)` writes.
    package mutating func add(_ name: StaticString, _ mode: SignatureMode) {
        add(name) { text in
            switch mode {
            case .variant(let name): text.add("variant", name)
            case .pkcs1V15: text.add("PKCS1_V15") { _ in }
            case .pss(nil): text.add("PSS") { _ in }
            case .pss(let mgf?):
                text.add("PSS") { $0.add("mgf") { $0.add("mgf1") { $0.add("hash", mgf.rawValue) } } }
            }
        }
    }
}
