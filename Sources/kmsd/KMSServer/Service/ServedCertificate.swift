internal import FoundationEssentials
internal import KMSSupport
internal import NIOSSL

/// A certificate that clients see, with its chain and key.
struct ServedCertificate: Sendable {
    let chain: [NIOSSLCertificate]
    let key: NIOSSLPrivateKey
    let end: Date
    /// What to do before its end.
    let remedy: String

    /// - Parameter der: a private key.
    static func key(_ der: Secret) throws -> NIOSSLPrivateKey {
        var bytes = der.withBytes { Array($0) }
        defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        return try NIOSSLPrivateKey(bytes: bytes, format: .der)
    }

    var configuration: TLSConfiguration {
        var configuration = TLSConfiguration.makeServerConfiguration(
            certificateChain: chain.map { .certificate($0) }, privateKey: .privateKey(key))
        configuration.minimumTLSVersion = .tlsv12
        configuration.certificateVerification = .optionalVerification
        configuration.trustRoots = .certificates([])
        // Clients with an idle connection answer the closing alert when they look at it next; a stop does not wait.
        configuration.shutdownTimeout = .milliseconds(500)
        return configuration
    }
}
