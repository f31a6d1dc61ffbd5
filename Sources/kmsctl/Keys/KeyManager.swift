// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSModel
import KMSSupport

/// A KMS of any kind, for commands that create and change keys and certificates. Its functions throw `CommandFailure`.
protocol KeyManager: AgentKMS {
    // MARK: Keys

    /// Completes the request for a new object, and rejects options that this KMS does not support.
    func request(_ material: SobjectRequest, name: String, _ options: ObjectOptions) throws -> SobjectRequest

    func generate(_ request: SobjectRequest) throws -> Sobject

    /// Imports the request's value.
    func create(_ request: SobjectRequest) throws -> Sobject

    /// Imports a key and its certificate.
    func create(_ key: SobjectRequest, with certificate: SobjectRequest) throws -> (key: Sobject, certificate: Sobject)

    /// Generates a key that takes over the name. The old key stays usable.
    func rotate(key name: String) throws -> Sobject

    /// Finds what a change would affect and leave out. It changes nothing, so a mistyped name does no harm.
    func plans(for change: KeyChange, keys names: [String], allVersions: Bool) throws -> [KeyChangePlan]

    /// What the operator should know before deleting the key.
    func deletionNotice(of key: KeyTarget) throws -> String?

    /// Returns the key's new state, if the KMS reports it.
    func apply(_ change: KeyChange, to key: KeyTarget) throws -> Sobject?

    /// Signs a digest, or the message itself if the algorithm has no hash.
    func sign(_ input: [UInt8], with algorithm: SigningAlgorithm, key: Sobject) throws -> [UInt8]

    // MARK: Certificates

    /// The name under which the KMS stores a key's certificate; nil if it stores none.
    func certificateName(ofKey name: String) -> String?

    /// Stores a certificate and its issuers in one step.
    func store(certificate: SobjectRequest, replacing: Bool) throws -> Sobject

    /// Fails if the objects themselves would prevent a later renewal.
    func checkRenewable(key name: String, rotates: Bool) throws

    /// The current chain of a key or of an earlier version of it; nil if there is none.
    func chain(ofKey name: String) throws -> CertificateChain?

    /// The version of a key that the chain certifies.
    func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject?

    /// Stops replaced versions from signing once their certificates have been expired for `grace` seconds.
    func retireVersions(ofKey name: String, grace: Int64) throws
}

extension ConnectionOptions {
    func withKeyManager<Result>(
        for purpose: TargetResolver.Purpose = .keys, _ body: (any KeyManager) throws -> Result
    ) throws -> Result {
        let kms = try target(for: purpose).connect(self)
        defer { kms.close() }
        return try body(kms)
    }
}

extension Sobject {
    var isUsable: Bool { enabled && state ?? .active == .active }

    var isSecret: Bool { !publicOnly && objType != .certificate }

    var isPrivateKey: Bool { objType.isAsymmetric && !publicOnly }
}
