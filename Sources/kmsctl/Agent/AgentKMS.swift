import CommandSupport
import FortanixAPI
import KMSClient
import KMSSupport

/// A KMS of any kind, as agents need it for stored keys. All functions throw `CommandFailure`.
protocol AgentKMS: KeyReader {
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
