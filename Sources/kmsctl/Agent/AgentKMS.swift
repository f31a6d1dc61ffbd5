import FortanixAPI
import KMSSupport

/// A KMS of any kind, as agents need it for stored keys. All functions throw `AgentFailure` or `CommandFailure`.
protocol AgentKMS: KeyReader {
    /// A key that may be used.
    func usableKey(_ name: String) throws -> Sobject

    /// The objects behind the name of a certificate, in the order of a chain.
    func certificateObjects(_ name: String) throws -> [Sobject]

    func allCertificates() throws -> [Sobject]

    /// What somebody does whose certificate lacks that of its issuer.
    var chainRemedy: String { get }

    /// Whether the credential sees any object of this group at all.
    func sees(group: String?) throws -> Bool

    /// Key material.
    func export(_ descriptor: SobjectDescriptor) throws -> Secret
}
