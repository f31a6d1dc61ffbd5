internal import Glibc
internal import KMSStore
internal import KMSSupport
internal import Logging
internal import OpenSSLCrypto

/// `ca.pem`, the clients' copy of a certificate that the database has. kmsd serves without it, too.
struct AuthorityFile {
    let directory: DataDirectory
    let core: KMSCore
    let logger: Logger

    private var file: String { directory.authorityFile }

    /// Writes the file where it is missing, as in a copy of the database alone. What is there stays: it may be the
    /// operator's.
    ///
    /// - Parameter isNeeded: clients see a certificate of this authority, so a file without it deserves a warning.
    func lookAfter(isNeeded: Bool) async {
        do {
            guard let row = try await core.pool.read({ db in try TLSIdentityStore.find(.authority, in: db) }) else {
                return
            }
            let certificate = try ServerIdentity(opening: row, .authority, by: core.engine).certificate
            var status = stat()
            if lstat(file, &status) != 0, errno == ENOENT { return try write(certificate) }
            guard isNeeded, !contains(certificate) else { return }
            logger.warning(
                "the CA file does not contain the CA certificate, so clients that use it will not trust kmsd",
                metadata: ["file": "\(file)", "remedy": "remove the file, and the next start writes it again"])
        } catch {
            logger.warning(
                "cannot write the CA certificate; the next start tries again", metadata: ["reason": "\(error)"])
        }
    }

    private func contains(_ certificate: Certificate) -> Bool {
        guard let bytes = try? GivenFile(path: file).bytes else { return false }
        let content = try? KeyFile.withCertificates(Secret(bytes), in: core.engine.context)
        return content?.certificates.contains(certificate.der) ?? false
    }

    private func write(_ certificate: Certificate) throws {
        // Half a file would count as there at the next start.
        let text = try certificate.pem()
        guard var new = AtomicFile(file), FileOwner(of: directory.path)?.take(new.descriptor) ?? true,
            fchmod(new.descriptor, 0o644) == 0, writeAll(text, to: new.descriptor), new.commit()
        else { throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate) }
        logger.notice("wrote the missing CA certificate", metadata: ["file": "\(file)"])
    }
}
