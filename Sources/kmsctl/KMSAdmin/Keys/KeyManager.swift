// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

/// Opens a session at a KMS.
package typealias Connect = () throws -> any KeyManager

/// A KMS of any kind. Its functions throw `CommandFailure`.
package protocol KeyManager: AnyObject, RenewerDirectory, ServerDirectory, AuthorityDirectory {
    /// - Throws: `CommandFailure` with the code `notFound` when there is none of this name.
    func key(_ name: String) throws -> Sobject

    func view(_ key: Sobject) -> KeyView

    /// Ends the session that the command has begun.
    func close()

    /// Whether several steps use this session, so that `closing` leaves it open.
    var isShared: Bool { get set }

    /// Where the sites' chains are, if this machine renews them into files.
    var chainFolder: ChainFolder? { get set }

    /// Makes the next lookup ask the KMS again, for a command that waits for another machine.
    func forgetResponses()

    /// Every visible object, with its public key or certificate.
    func inventory() throws -> [Sobject]

    /// Whether `inventory` takes one request per page, instead of one per key.
    var hasPagedInventory: Bool { get }

    /// Whether `inventory` has every key that a name can find. The setting `keys` limits it.
    var listsAllKeys: Bool { get }

    /// Whether an RSA key has only one padding and hash.
    var hasFixedAlgorithms: Bool { get }

    /// Whether a key reference names one version, so that it survives a rotation.
    var hasVersionIDs: Bool { get }

    /// Nil if the KMS does not report its backups.
    func lastBackup() throws -> LastBackup?

    /// What the login has shown of the credential's limits.
    var loginReport: LoginReport? { get }

    /// When a key that this session has read stops signing, in seconds since 1970.
    func expiry(of key: Sobject) -> Int64?

    // MARK: Keys

    /// Completes the request for a new object, and rejects options that this KMS does not support.
    func request(_ material: SobjectRequest, group: String?) throws -> SobjectRequest

    func generate(_ request: SobjectRequest) throws -> Sobject

    /// What has this name, as an import of the chain's key would find it. A denial is an error.
    func use(ofName name: String, for chain: CertificateChain) throws -> NameUse

    /// Tests as much of an import as the KMS allows without creating anything.
    func testImport(_ request: SobjectRequest) throws

    /// The name that all versions of this key share.
    func name(of key: Sobject) -> String

    /// Imports the request's value.
    func create(_ request: SobjectRequest) throws -> Sobject

    /// Imports a key and its certificate.
    func create(_ key: SobjectRequest, with certificate: SobjectRequest) throws -> (key: Sobject, certificate: Sobject)

    /// Generates a key that takes over the name. The old key stays usable.
    ///
    /// - Parameters:
    ///   - type: nil for the old key's. Another one needs a KMS that `storesChains`.
    ///   - keepsExport: false for a key that is not exportable, if the KMS decides that for each version.
    func rotate(key name: String, to type: TLSKeyType?, keepsExport: Bool) throws -> Sobject

    /// Lets one version of a key, or a certificate, do more than before.
    func add(_ operations: KeyOperations, to key: Sobject) throws -> Sobject

    /// Whether the KMS itself generated this newest version of a key.
    func hasGenerated(_ key: Sobject) -> Bool

    /// Finds what a change would affect and leave out. It changes nothing, so a mistyped name does no harm.
    func plans(for change: KeyChange, keys names: [String], allVersions: Bool) throws -> [KeyChangePlan]

    /// How this key could come back after its deletion.
    func recovery(ofKey name: String) throws -> KeyRecovery

    /// What the operator should know before deleting the key.
    func deletionNotice(of key: KeyTarget) throws -> String?

    /// Returns the key's new state, if the KMS reports it.
    func apply(_ change: KeyChange, to key: KeyTarget) throws -> Sobject?

    /// Fails if the KMS never lets this kind of login sign. A command asks before its first change.
    func requireSigningLogin(remedy: String) throws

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

    /// The current and the last few chains of a key, the newest first. A rollback can repeat one.
    func chains(ofKey name: String) throws -> [CertificateChain]

    /// Every stored chain of a key, in any order and with duplicates. It can take a listing of all objects.
    func allChains(ofKey name: String) throws -> [CertificateChain]

    /// The version of a key that the chain certifies.
    func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject?

    /// A listing that has the key's versions and their chains.
    func objects(ofKey name: String) throws -> [Sobject]

    /// The histories of those keys that are in a listing. This sends no request.
    func histories(ofKeys names: [String], among objects: [Sobject]) -> [String: KeyHistory]

    /// Stops a version from signing, as its history's `ending` says. `time` is in seconds since 1970.
    func retire(_ version: Sobject, at time: Int64) throws

    // MARK: Fleets

    /// The operations of a site's key. Where the KMS restricts apps by the key, they let the renewer rotate it.
    var siteKeyOperations: KeyOperations { get }

    /// Tells the KMS what this machine serves or renews, if the KMS keeps reports.
    func send(_ report: ServerReport) throws

    /// Who serves what; nil if the KMS keeps no reports.
    func fleet(ofGroup id: String?) throws -> FleetTable?

    /// Why `fleet` and `servings` have returned nil; nil if the group has no reports at all.
    func causeOfMissingReports() throws -> String?

    /// The machines of `fleet`, for a caller that needs no comparison with the stored chains.
    func reportedServers(ofGroup id: String?) throws -> [FleetTable.Server]?

    /// The machines of all groups. It can select another group.
    func allReportedServers() throws -> [FleetTable.Server]

    /// What each server has reported for a site; nil if the KMS keeps no reports.
    func servings(ofKey name: String) throws -> [FleetTable.Serving]?

    // MARK: Agents

    /// The object of this name; of several versions the one for servers.
    func servedObject(_ name: String) throws -> Sobject

    /// The objects behind the name of a certificate, in the order of a chain.
    func certificateObjects(_ name: String) throws -> [Sobject]

    func allCertificates() throws -> [Sobject]

    var remedies: Remedies { get }

    /// The first endpoint is unavailable, and the node in its place may be an outdated copy.
    var isAtFallbackNode: Bool { get }

    /// What somebody does whose certificate lacks that of its issuer.
    var chainRemedy: String { get }

    /// Whether the credential sees any object of this group at all.
    func sees(group: String?) throws -> Bool

    /// Key material.
    func export(_ descriptor: SobjectDescriptor) throws -> Secret
}

extension KeyManager {
    package var storesChains: Bool { certificateName(ofKey: "") != nil }

    package func rotate(key name: String) throws -> Sobject { try rotate(key: name, to: nil, keepsExport: true) }

    package func hasGenerated(_ key: Sobject) -> Bool { key.origin == .fortanixHSM }

    package var siteKeyOperations: KeyOperations { [.sign, .verify] }

    package func send(_ report: ServerReport) throws {}

    package func fleet(ofGroup id: String?) throws -> FleetTable? { nil }

    package func servings(ofKey name: String) throws -> [FleetTable.Serving]? { nil }

    package func reportedServers(ofGroup id: String?) throws -> [FleetTable.Server]? { try fleet(ofGroup: id)?.servers }

    package func allReportedServers() throws -> [FleetTable.Server] { try fleet(ofGroup: nil)?.servers ?? [] }

    package func causeOfMissingReports() throws -> String? { nil }

    package func lastBackup() throws -> LastBackup? { nil }

    package var loginReport: LoginReport? { nil }

    package func expiry(of key: Sobject) -> Int64? { key.deactivationDate?.seconds }

    package func requireSigningLogin(remedy: String) throws {}

    package func requireSigningLogin() throws {
        try requireSigningLogin(
            remedy: "Run `kmsctl app create signer --group GROUP=SIGN,CREATE_SOBJECTS,ROTATE_SOBJECTS,REVOKE_SOBJECTS`"
                + " and `kmsctl app show-key signer --output signer.key`."
                + " Then repeat this command with --api-key-file signer.key.")
    }

    package func forgetResponses() {}

    package var listsAllKeys: Bool { true }

    package func allChains(ofKey name: String) throws -> [CertificateChain] {
        let objectName: String? = certificateName(ofKey: name)
        let listed: [CertificateChain] = try inventory()
            .filter { $0.objType == .certificate && $0.originalName == objectName }
            .compactMap { try? CertificateChain(value: $0.value, metadata: $0.customMetadata) }
        // Some versions of DSM list no values.
        return try chains(ofKey: name) + listed
    }

    /// Runs `body`, and then ends the session.
    package func closing<Result>(_ body: (any KeyManager) throws -> Result) throws -> Result {
        defer { if !isShared { close() } }
        return try body(self)
    }

    /// Returns nil if there is no such object.
    package func existing(_ name: String?) throws -> Sobject? {
        do {
            return try name.map(key)
        } catch let failure as CommandFailure where failure.code == .notFound {
            return nil
        }
    }
}
