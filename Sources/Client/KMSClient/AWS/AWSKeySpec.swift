// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel

/// A `KeySpec` that the module can use.
struct AWSKeySpec: Sendable {
    let name: String
    let type: ObjectType
    let bits: Int
    var curve: EllipticCurve?
    /// The only hash that AWS uses with this key.
    var hash: HashAlgorithm?

    private static var all: [AWSKeySpec] {
        let curves: [(String, EllipticCurve, HashAlgorithm?)] = [
            ("ECC_NIST_P256", .nistP256, .sha256), ("ECC_NIST_P384", .nistP384, .sha384),
            ("ECC_NIST_P521", .nistP521, .sha512),
            ("ECC_SECG_P256K1", .secP256K1, .sha256), ("ECC_NIST_EDWARDS25519", .ed25519, nil),
        ]
        let hashes: [HashAlgorithm] = [.sha224, .sha256, .sha384, .sha512]
        var all = [2_048, 3_072, 4_096].map { AWSKeySpec(name: "RSA_\($0)", type: .rsa, bits: $0) }
        all += curves.map { AWSKeySpec(name: $0, type: .ec, bits: $1.bits, curve: $1, hash: $2) }
        all += hashes.map { AWSKeySpec(name: "HMAC_\($0.length * 8)", type: .hmac, bits: $0.length * 8, hash: $0) }
        return all
            + KeyFamily.mldsa.row.parameterSets.map {
                AWSKeySpec(name: "ML_DSA_\($0.name.suffix(2))", type: .mldsa, bits: $0.bits)
            }
    }

    static func named(_ name: String) -> AWSKeySpec? { all.first { $0.name == name } }

    /// Returns nil if AWS has no such key.
    static func of(_ key: KeySpecification) -> AWSKeySpec? {
        let type = key.type == .secret ? .hmac : key.type
        return all.first { $0.type == type && (type == .ec ? $0.curve == key.curve : $0.bits == key.bits) }
    }
}
