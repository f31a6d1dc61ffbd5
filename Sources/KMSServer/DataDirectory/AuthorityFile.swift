internal import KMSSupport
internal import Logging

#if canImport(Glibc)
    internal import Glibc
#else
    internal import Musl
#endif

/// `ca.pem`, the clients' copy of a certificate that the database has.
enum AuthorityFile {
    /// Writes the file where it is missing, as in a copy of the database alone. kmsd serves without it, too.
    static func writeIfMissing(in directory: DataDirectory, core: KMSCore, logger: Logger) async {
        let file = directory.authorityFile
        var status = stat()
        // A link is the operator's, also one that leads nowhere.
        guard lstat(file, &status) != 0, errno == ENOENT else { return }
        // Half a file would count as there at the next start.
        let temporary = file + ".new"
        defer { unlink(temporary) }
        do {
            let row = try await core.pool.read { db in try TLSIdentityStore.find(.authority, in: db) }
            guard let row else { return }
            let authority = try ServerIdentity(opening: row, .authority, by: core.engine)
            unlink(temporary)
            try directory.write(Secret(try authority.certificate.pem()), to: temporary, mode: 0o644)
            guard rename(temporary, file) == 0 else { throw FileCheck.failure("write", file, errno) }
            logger.notice("wrote the missing CA certificate", metadata: ["file": "\(file)"])
        } catch {
            logger.warning(
                "cannot write the missing CA certificate; the next start tries again", metadata: ["reason": "\(error)"])
        }
    }
}
