// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSModel
import OpenSSLCrypto

/// A type of key that kmsctl generates for a site or a CA.
package enum TLSKeyType: String, CaseIterable, Sendable {
    case p256 = "P-256"
    case p384 = "P-384"
    case rsa2048 = "RSA-2048"
    case rsa3072 = "RSA-3072"
    case rsa4096 = "RSA-4096"
    case mldsa44 = "ML-DSA-44"
    case mldsa65 = "ML-DSA-65"
    case mldsa87 = "ML-DSA-87"

    /// The defaults of kmsctl and the console.
    package static var defaultEC: TLSKeyType { .p384 }
    package static var defaultRSA: TLSKeyType { .rsa3072 }

    /// The default of a key's family, if the key is weaker.
    ///
    /// - Parameter name: as `KeyKind.name` has it.
    package static func replacing(weaker name: String) -> TLSKeyType? {
        for (prefix, standard) in [("P-", defaultEC), ("RSA-", defaultRSA)] where name.hasPrefix(prefix) {
            guard let bits = Int(name.dropFirst(prefix.count)), bits < standard.kind.bits else { return nil }
            return standard
        }
        return nil
    }

    package var kind: KeyKind {
        if let set = ParameterSet.all.first(where: { $0.name == rawValue }) { return .seeded(set) }
        if rawValue.hasPrefix("RSA-"), let bits = Int(rawValue.suffix(4)) { return .rsa(bits: bits, exponent: 65_537) }
        return .ec(self == .p256 ? .nistP256 : .nistP384)
    }

    package var family: ObjectType { kind.objectType }
    package var material: SobjectRequest { SobjectRequest(kind) }
}

extension KeyKind {
    /// For example P-384 or RSA-3072.
    package var name: String {
        switch self {
        case .rsa(let bits, _): "RSA-\(bits)"
        case .ec(let curve): curve.rawValue.hasPrefix("NistP") ? "P-\(curve.bits)" : curve.rawValue
        case .seeded(let set): set.name
        }
    }
}

extension SobjectRequest {
    /// The type and size of a new key.
    package init(_ kind: KeyKind) {
        self.init()
        objType = kind.objectType
        ellipticCurve = kind.curve
        if kind.curve == nil { keySize = kind.bits }
    }
}

extension CertificateChain {
    /// Nil for an algorithm that this project does not know.
    package var keyKind: KeyKind? { try? KeyKind(subjectPublicKeyInfo: publicKeyInfo, in: context) }
}
