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

    /// Writes the file where it is missing, as in a copy of the database alone. What is there stays, because it may be
    /// the operator's. Only an earlier certificate of this CA is replaced.
    ///
    /// - Parameter isNeeded: clients see a certificate of this authority, so a file without it deserves a warning.
    func lookAfter(isNeeded: Bool) async {
        do {
            guard let row = try await core.pool.read({ db in try TLSIdentityStore.find(.authority, in: db) }) else {
                return
            }
            let certificate = try ServerIdentity(opening: row, .authority, by: core.engine).certificate
            var status = stat()
            if lstat(file, &status) != 0, errno == ENOENT {
                try write(try certificate.pem())
                return logger.notice("wrote the missing CA certificate", metadata: ["file": "\(file)"])
            }
            let content: [UInt8] = (try? GivenFile(path: file).bytes) ?? []
            let context: LibraryContext = core.engine.context
            if let text = certificate.replacingPredecessor(in: content, in: context) { return try write(text) }
            let isPresent: Bool = Certificate.all(in: content, in: context).contains { $0.der == certificate.der }
            guard isNeeded, !isPresent else { return }
            logger.warning(
                "the CA file does not contain the CA certificate, so clients that use it will not trust kmsd",
                metadata: ["file": "\(file)", "remedy": "remove the file, and the next start writes it again"])
        } catch {
            logger.warning(
                "cannot write the CA certificate; the next start tries again", metadata: ["reason": "\(error)"])
        }
    }

    private func write(_ text: [UInt8]) throws {
        // Half a file would count as there at the next start.
        guard var new = AtomicFile(file), FileOwner(of: directory.path)?.take(new.descriptor) ?? true,
            fchmod(new.descriptor, 0o644) == 0, writeAll(text, to: new.descriptor), new.commit()
        else { throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate) }
    }
}
