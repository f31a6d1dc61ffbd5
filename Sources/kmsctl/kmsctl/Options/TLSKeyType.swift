// SPDX-License-Identifier: Apache-2.0
import ArgumentParser
import CommandSupport
import FortanixAPI
import KMSChains
import KMSModel
import OpenSSLCrypto

/// The type of a site's or a CA's key.
enum TLSKeyType: String, WordArgument {
    case p256 = "P-256"
    case p384 = "P-384"
    case rsa2048 = "RSA-2048"
    case rsa3072 = "RSA-3072"
    case rsa4096 = "RSA-4096"
    case mldsa44 = "ML-DSA-44"
    case mldsa65 = "ML-DSA-65"
    case mldsa87 = "ML-DSA-87"

    var material: SobjectRequest {
        get throws {
            var request = SobjectRequest()
            switch self {
            case .p256, .p384:
                request.objType = .ec
                request.ellipticCurve = self == .p256 ? .nistP256 : .nistP384
            case .rsa2048, .rsa3072, .rsa4096:
                request.objType = .rsa
                request.keySize = Int(rawValue.suffix(4))
            case .mldsa44, .mldsa65, .mldsa87:
                let set = ParameterSet.all.first { $0.name == rawValue }
                if let obstacle = try set?.obstacle(in: ToolContext.get()) {
                    throw CommandFailure(.input, obstacle, remedy: CertificateRules.newerOpenSSL)
                }
                request.objType = .mldsa
                request.keySize = set?.bits
            }
            return request
        }
    }
}
