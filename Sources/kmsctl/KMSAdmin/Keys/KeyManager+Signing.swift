// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

extension KeyManager {
    /// Looks up a private key that can sign now.
    package func signingKey(_ name: String) throws -> Sobject {
        let key = try key(name)
        guard key.isPrivateKey, key.keyOps.contains(.sign) else {
            throw CommandFailure(
                .refused, "\"\(name)\" is not a private key that permits signing", remedy: remedies.notForSigning)
        }
        guard key.isUsable else {
            let remedy: String =
                if !key.enabled {
                    "Enable it with `kmsctl key enable \(name.shellWord)`."
                } else {
                    "To replace it, \(remedies.newKey(for: name))."
                }
            throw CommandFailure(.refused, "\"\(name)\" is disabled or not active", remedy: remedy)
        }
        return key
    }

    /// Returns a CSR as PEM.
    ///
    /// - Parameter current: the chain whose subject it keeps.
    package func signingRequest(for names: [AlternativeName], key: Sobject, replacing current: CertificateChain? = nil)
        throws -> String
    {
        let replaced = current?.isPlaceholder == true ? nil : current?.leaf
        return try withPublicKey(of: key) { publicKey, context in
            try SigningRequest.pem(
                names: names, replacing: replaced, key: publicKey, rsa: key.rsa?.binding?.signingAlgorithm, in: context
            ) {
                try sign($0, with: $1, key: key)
            }
        }
    }

    /// Signs random data as a TLS 1.3 server would, and verifies the signature with the key's public key.
    ///
    /// - Returns: false if this machine's OpenSSL cannot verify it.
    @discardableResult
    package func testSignature(with key: Sobject) throws -> Bool {
        try withPublicKey(of: key) { publicKey, context in
            guard let algorithm = try key.rsa?.binding?.signingAlgorithm ?? publicKey.kind().family.row.signatures.last
            else {
                throw CryptoError("this type of key cannot sign")
            }
            try publicKey.signature(of: Random.bytes(32, in: context), algorithm) { try sign($0, with: $1, key: key) }
            return publicKey.obstacle == nil
        }
    }

    func withPublicKey<Result>(
        of key: Sobject, _ body: (PublicKey, LibraryContext) throws -> Result
    ) throws -> Result {
        do {
            let context = try ToolContext.get()
            return try body(try PublicKey(subjectPublicKeyInfo: key.publicKeyInfo ?? [], in: context), context)
        } catch let error as CryptoError {
            throw CommandFailure(.refused, "signing with \"\(key.name ?? "")\": \(error)")
        }
    }
}
