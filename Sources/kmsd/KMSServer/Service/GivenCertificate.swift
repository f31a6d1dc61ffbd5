internal import FoundationEssentials
internal import Glibc
package import KMSStore
internal import KMSSupport
internal import NIOSSL
internal import OpenSSLCrypto

extension Settings {
    /// Looks into the files that the settings name, as the start does.
    package func checkFiles() throws(StartError) { _ = try GivenCertificate(self)?.served() }
}

/// The files of the settings `tls.certificate` and `tls.key`.
struct GivenCertificate {
    let certificateFile: String
    let keyFile: String
    /// The settings by the names that the operator used, for messages.
    let certificateSetting: String
    let keySetting: String

    init?(_ settings: Settings) {
        guard let files = settings.tls else { return nil }
        (certificateFile, keyFile) = files
        certificateSetting = settings.name(of: "tls.certificate")
        keySetting = settings.name(of: "tls.key")
    }

    /// - Throws: `StartError` that names the file and what is wrong with it.
    func served() throws(StartError) -> ServedCertificate {
        let certificates = try read(certificateFile, setting: certificateSetting, KeyFile.withCertificates)
        let keys = try read(keyFile, setting: keySetting, KeyFile.withPrivateKey)
        let served: ServedCertificate?
        do {
            served = try certificates.identity(with: keys.privateKeys, in: ProcessContext.get()).map(serve)
            // Only a context notices what TLS cannot use.
            if let served { _ = try NIOSSLContext(configuration: served.configuration) }
        } catch {
            throw StartError("\(certificateSetting) \(certificateFile) and \(keyFile) cannot be used: \(error)")
        }
        guard let served else {
            throw StartError(
                "the key \(keyFile) does not belong to a certificate in \(certificateFile); "
                    + "specify a matching key and certificate")
        }
        return served
    }

    private func serve(_ identity: KeyFile.Identity) throws -> ServedCertificate {
        let chain = try identity.chain.map { try NIOSSLCertificate(bytes: $0.der, format: .der) }
        return ServedCertificate(
            chain: chain, key: try ServedCertificate.key(identity.key.der),
            end: chain.first.map { Date(timeIntervalSince1970: Double($0.notValidAfter)) } ?? .distantFuture,
            remedy: "renew \(certificateFile) of \(certificateSetting), then reload kmsd")
    }

    private func read(
        _ path: String, setting: String, _ parse: (Secret, LibraryContext) throws(KeyFileError) -> KeyFile
    ) throws(StartError) -> KeyFile {
        guard access(path, R_OK) == 0 else {
            let code = errno
            throw StartError(cannot: "read \(Redaction.path(path)) of \(setting)", code)
        }
        do {
            var file = try GivenFile(path: path, pipes: .brief)
            return try parse(file.takeContent(), try ProcessContext.get())
        } catch let error as GivenFile.Failure {
            throw StartError("\(setting): cannot read \(path): \(error.reason)")
        } catch let error as KeyFileError {
            throw StartError("\(setting) \(path) \(error.reason)" + (error.remedy(for: path).map { ". \($0)" } ?? ""))
        } catch {
            throw StartError("\(setting) \(path) cannot be used: \(error)")
        }
    }
}
