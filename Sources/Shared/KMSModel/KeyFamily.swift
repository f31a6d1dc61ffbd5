// SPDX-License-Identifier: Apache-2.0

/// The kind of a key or another object.
package enum ObjectType: String, CaseIterable, Sendable {
    case aes = "AES"
    case des = "DES"
    case des3 = "DES3"
    case rsa = "RSA"
    case ec = "EC"
    case mldsa = "MLDSA"
    case hmac = "HMAC"
    case secret = "SECRET"
    case opaque = "OPAQUE"
    case certificate = "CERTIFICATE"
    case other = "OTHER"

    package enum Category: Sendable { case keyPair, secretKey, certificate, opaque, unsupported }

    package var category: Category {
        switch self {
        case .rsa, .ec, .mldsa: .keyPair
        case .aes, .des3, .hmac, .secret: .secretKey
        case .certificate: .certificate
        case .opaque: .opaque
        case .des, .other: .unsupported
        }
    }

    package var isAsymmetric: Bool { category == .keyPair }
}

/// A kind of key pair. Module, kmsd and kmsctl all read its row. `KeyPairType` adds what PKCS#11 says about it.
package enum KeyFamily: CaseIterable, Sendable {
    case rsa, weierstrass, edwards, montgomery, mldsa

    package struct Row: Sendable {
        package let type: ObjectType
        /// What the private key can do. The first operation is its usual purpose.
        package let operations: [KeyOperation]
        /// Its usual signature algorithms: the first is for certificates, and the last for TLS 1.3.
        package let signatures: [SigningAlgorithm]
        /// Empty if a size or a curve selects the variant.
        package var parameterSets: [ParameterSet] = []
    }

    package var row: Row {
        switch self {
        case .rsa:
            Row(
                type: .rsa, operations: [.sign, .decrypt, .unwrapKey],
                signatures: [.rsaPKCS1(.sha256), .rsaPSS(.sha256, mgf: .sha256)])
        case .weierstrass: Row(type: .ec, operations: [.sign, .agreeKey], signatures: [.ecdsa(.sha256)])
        case .edwards: Row(type: .ec, operations: [.sign], signatures: [.eddsa])
        case .montgomery: Row(type: .ec, operations: [.agreeKey], signatures: [])
        case .mldsa:
            // FIPS 204, tables 1 and 2 and algorithm 6, and RFC 9881.
            Row(
                type: .mldsa, operations: [.sign], signatures: [.mldsa(nil)],
                parameterSets: [
                    ("ML-DSA-44", "2.16.840.1.101.3.4.3.17", 1_312, 2_420, [4, 4], 2_560),
                    ("ML-DSA-65", "2.16.840.1.101.3.4.3.18", 1_952, 3_309, [6, 5], 4_032),
                    ("ML-DSA-87", "2.16.840.1.101.3.4.3.19", 2_592, 4_627, [8, 7], 4_896),
                ].map {
                    ParameterSet(
                        family: self, name: $0, oid: $1, seedLength: 32, publicKeyLength: $2, signatureLength: $3,
                        expandedKeyLength: $5,
                        seedHash: "SHAKE-256", seedSuffix: $4, openSSL: "3.5")
                })
        }
    }

    /// Returns nil for an object that is no key pair. An EC key without a curve counts as `weierstrass`.
    package init?(_ type: ObjectType, _ curve: EllipticCurve?) {
        guard type.isAsymmetric, let family = curve?.family ?? Self.allCases.first(where: { $0.row.type == type })
        else { return nil }
        self = family
    }
}

extension KeyOperation {
    /// What the public key does for this operation of the private key; nil if both keys have the same operation.
    package var publicTwin: KeyOperation? {
        self == .sign ? .verify : self == .decrypt ? .encrypt : self == .unwrapKey ? .wrapKey : nil
    }
}
