// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import OpenSSLCrypto

/// The fallback of a slot, as the module would search it during an outage.
package final class FallbackSlot {
    package let label: String
    private let options: ConnectionOptions
    private var connection: Result<OtherKMS, any Error>?
    private var listing: [Sobject]?

    /// Returns nil if the slot has no fallback.
    package init?(of slot: Configuration.Slot?, _ options: ConnectionOptions) {
        guard let label = slot?.fallback else { return nil }
        var own = options
        (own.slot, own.endpoint, own.caFile, own.apiKeyFile) = (label, nil, nil, nil)
        (self.label, self.options) = (label, own)
    }

    deinit { try? connection?.get().close() }

    /// The fallback of this fallback.
    package var next: FallbackSlot? { FallbackSlot(of: try? options.target(for: .module).slot, options) }

    /// Its first endpoint, or else its label.
    package var endpoint: String { (try? options.target(for: .module))?.slot.endpoints.first ?? label }

    package var loginFailure: CommandFailure? {
        guard case .failure(let error) = connect() else { return nil }
        return CommandFailure(error)
    }

    package func kms() throws -> OtherKMS { try connect().mapError { unusable(because: CommandFailure($0)) }.get() }

    package func unusable(because cause: CommandFailure) -> CommandFailure {
        var failure = cause
        failure.message = "cannot use the fallback \"\(label)\": " + failure.message
        return failure
    }

    private func connect() -> Result<OtherKMS, any Error> {
        let result = connection ?? Result { try OtherKMS(options.target(for: .module), options) }
        connection = result
        return result
    }

    /// Returns the key with this public key, if it can make every signature that `binding` allows.
    package func key(named name: String, publicKey: [UInt8], binding: AlgorithmBinding?) throws -> Sobject {
        let (kms, wanted) = (try kms(), PublicKey.normalized(publicKey, in: try ToolContext.get()))
        func match(_ keys: [Sobject]?) -> Sobject? {
            keys?.first { $0.isPrivateKey && $0.canSign && $0.pubKey.map(Array.init) == wanted }
        }
        let named = match(try? kms.objects(near: name))
        if named == nil, listing == nil { listing = try kms.objects() }
        guard let key = named ?? match(listing) else {
            throw CommandFailure(
                .notFound, "the fallback \"\(label)\" has no usable key with the public key of \"\(name)\"",
                remedy:
                    "Copy the key there (`kmsctl key copy`, with --to-name if its name is taken), or import it. If it is"
                    + " there, enable it and check the slot's `keys`. Until then, its site fails during an outage."
            )
        }
        if let limit = key.rsa?.binding,
            limit.scheme != binding?.scheme || (limit.hash != nil && limit.hash != binding?.hash)
        {
            throw CommandFailure(
                .refused,
                "the fallback \"\(label)\" cannot make all signatures of \"\(name)\": it allows only \(limit.scheme.rawValue)\(limit.hash.map { " with \($0.rawValue)" } ?? "")",
                remedy: "Use an EC key, or a fallback without that limit.")
        }
        return key
    }

    /// Makes and verifies each signature that TLS can ask of the key. Returns the key's name in the fallback.
    /// While the first KMS is down, its `binding` is unknown, so every signature is tested.
    @discardableResult
    package func testSignatures(ofKey name: String, publicKey: [UInt8], binding: AlgorithmBinding?) throws -> String {
        let key = try key(named: name, publicKey: publicKey, binding: binding)
        let context = try ToolContext.get()
        let verifier = try PublicKey(subjectPublicKeyInfo: publicKey, in: context)
        var algorithms = try verifier.kind().family.row.signatures
        if let only = key.rsa?.binding?.signingAlgorithm { algorithms = [only] }
        for algorithm in algorithms {
            try verifier.signature(of: Random.bytes(32, in: context), algorithm) {
                try kms().sign($0, with: $1, key: key)
            }
        }
        return key.name ?? name
    }

    /// Fails if a rotation has left the fallback behind. An unavailable fallback must not stop a renewal.
    ///
    /// - Returns: whether the key was seen there.
    @discardableResult
    package func check(_ chain: CertificateChain?, ofKey name: String) throws -> Bool {
        guard let chain else { return false }
        do {
            _ = try key(named: name, publicKey: chain.publicKeyInfo, binding: nil)
            return true
        } catch var failure as CommandFailure where failure.code == .notFound {
            failure.message = "all steps for the certificate are done, but " + failure.message
            throw failure
        } catch {
            if (try? kms()) == nil {
                Output.noteOnce(CommandFailure(error).message)
            }
            return false
        }
    }
}
