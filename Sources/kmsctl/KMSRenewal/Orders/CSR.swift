// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import OpenSSLCrypto

/// A certificate signing request, and the public key that it is for.
package struct CSR {
    package private(set) var pem: String
    package private(set) var publicKey: [UInt8]
    /// Whether its key was erased after this signature.
    private(set) var isTemporary: Bool = false
    private let names: [AlternativeName]

    package init(for names: [AlternativeName], key: Sobject, _ kms: any KeyManager) throws {
        pem = try kms.signingRequest(for: names, key: key)
        publicKey = key.publicKeyInfo ?? []
        self.names = names
    }

    /// The same request for a new key of the same type, which is erased before this function returns.
    func forTemporaryKey() throws -> CSR {
        let context = try ToolContext.get()
        let key = try PrivateKey.generate(PublicKey(subjectPublicKeyInfo: publicKey, in: context).kind(), in: context)
        var request = self
        request.isTemporary = true
        request.publicKey = try key.subjectPublicKeyInfo()
        request.pem = try SigningRequest.pem(
            names: names, key: PublicKey(subjectPublicKeyInfo: request.publicKey, in: context), rsa: nil, in: context
        ) { try key.sign($0, algorithm: $1) }
        return request
    }
}
