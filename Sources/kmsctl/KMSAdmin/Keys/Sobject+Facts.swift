// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSChains
import KMSModel
import OpenSSLCrypto

extension Sobject {
    package var isUsable: Bool { enabled && state ?? .active == .active }

    package var canSign: Bool { isUsable && keyOps.contains(.sign) }

    package var isSecret: Bool { !publicOnly && objType != .certificate }

    package var isPrivateKey: Bool { objType.isAsymmetric && !publicOnly }

    package var keyID: KeyID { KeyID(kid ?? "") }

    /// The same form as `CertificateChain.publicKeyDigest`.
    package func publicKeyDigest() throws -> String { try (publicKeyInfo ?? []).sha256 }

    package func descriptor(_ name: String) -> SobjectDescriptor {
        kid.map { SobjectDescriptor(kid: $0) } ?? .init(name: name)
    }

    /// The certificate in this object, if that is its own issuer.
    package func rootCertificate(in context: LibraryContext) -> Certificate? {
        guard let value, let certificate = try? Certificate(der: Array(value), in: context) else { return nil }
        return certificate.isSelfSigned(in: context) ? certificate : nil
    }
}

extension CertificateChain {
    package func isFor(_ key: Sobject) -> Bool { key.isPrivateKey && key.publicKeyInfo == publicKeyInfo }
}

extension Sobject {
    /// Nil unless it is one half of a key pair, or both.
    package var kind: KeyKind? {
        guard objType.isAsymmetric else { return nil }
        return try? KeyKind(subjectPublicKeyInfo: Array(pubKey ?? Data()), in: ToolContext.get())
    }

    package func has(_ type: TLSKeyType) -> Bool { hasType(of: type.material) }

    package func hasType(of material: SobjectRequest) -> Bool {
        objType == material.objType && ellipticCurve == material.ellipticCurve
            && (material.keySize == nil || material.keySize == keySize)
    }
}
