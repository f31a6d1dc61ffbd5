internal import FoundationEssentials
internal import Glibc
package import KMSSupport

/// The directory that holds a kmsd's database, and the CA certificate for clients.
package struct DataDirectory: Sendable {
    package let path: String

    package init(_ path: String) { self.path = path.count > 1 && path.hasSuffix("/") ? String(path.dropLast()) : path }

    /// Where earlier releases have kept the master key, or a link to it.
    package var masterKeyFile: String { path + "/master.key" }
    package var databaseFile: String { path + "/kmsd.sqlite" }
    package var authorityFile: String { path + "/ca.pem" }
    var lockFile: String { path + "/kmsd.lock" }

    package func checkName() throws(StartError) {
        guard !path.isEmpty else { throw StartError("--data is empty; specify a directory", .usage) }
    }

    // MARK: Making one

    /// Writes a new file, flushed to disk, for the owner of the directory.
    ///
    /// - Parameter former: a file that it will take the place of. Elsewhere than in the directory it keeps that one's owner.
    package func write(
        _ content: Secret, to file: String, mode: UInt32, replacing former: String? = nil
    ) throws(StartError) {
        let descriptor = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard descriptor >= 0 else { throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate) }
        defer { close(descriptor) }
        let elsewhere = former.flatMap { Path.parent(of: $0) == path ? nil : FileOwner(of: $0) }
        do throws(StartError) {
            guard (elsewhere ?? FileOwner(of: path))?.take(descriptor) ?? true else {
                throw StartError(cannot: "change the owner of \(file)", errno)
            }
            guard content.withBytes({ writeAll($0, to: descriptor) }), fchmod(descriptor, mode) == 0,
                fsync(descriptor) == 0
            else {
                throw StartError(cannot: "write \(file)", errno)
            }
        } catch {
            unlink(file)
            throw error
        }
    }

    /// Before a restore, the directory may be missing.
    var owner: FileOwner? { FileOwner(of: path) ?? FileOwner(of: Path.parent(of: path)) }

    /// Writes a secret file that is whole or absent, also after a power cut, for the owner of the directory.
    ///
    /// - Parameter tag: keeps concurrent writers apart.
    package func writeAtomically(_ content: Secret, to file: String, overwrites: Bool, tag: String = "")
        throws(StartError)
    {
        guard var new = AtomicFile(file, temporarySuffix: ".unfinished-" + tag, mode: 0o600) else {
            throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate)
        }
        let descriptor = new.descriptor
        guard owner?.take(descriptor) ?? true, content.withBytes({ writeAll($0, to: descriptor) }),
            new.commit(overwrites: overwrites)
        else { throw StartError(cannot: "write \(file)", errno, otherwise: .cannotCreate) }
        try FileCheck.sync(Path.parent(of: file))
    }

    /// Creates the files of the audit journal, so that a start notices if they are removed.
    package func makeJournal(_ content: [UInt8] = []) throws(StartError) {
        for (file, content) in zip(AuditJournal.paths(in: path), [content, []]) {
            try write(Secret(content), to: file, mode: 0o600)
        }
    }

    /// An empty file, which SQLite takes for a new database; its files beside it get the same owner and mode.
    package func makeDatabaseFile() throws(StartError) { try write(Secret(""), to: databaseFile, mode: 0o600) }

    // MARK: Opening one

    /// Refuses what is not a whole data directory, and one that others can look into. The master key is another matter,
    /// as it may be elsewhere.
    ///
    /// - Parameter canBeNew: the operator may have forgotten `kmsd init`.
    package func checkModes(canBeNew: Bool = false) throws(StartError) {
        try checkName()
        let name = "--data must be a directory created by kmsd init"
        let make =
            canBeNew
            ? "if it was lost, get it back with kmsd restore; for a new KMS, create it with: kmsd init --data \(path)"
            : name
        // A directory of something else needs no other mode.
        let markers = DirectoryClaim.Command.allCases.map { $0.marker(in: self) }
        let isForeign = (markers + [masterKeyFile, databaseFile, BackupKey.path(in: self)]).allSatisfy {
            (file: String) in
            access(file, F_OK) != 0 && errno == ENOENT
        }
        guard !isForeign || access(path, F_OK) != 0 else {
            // init takes an empty directory, and no other.
            let isEmpty = (try? FileManager.default.contentsOfDirectory(atPath: path))?.isEmpty ?? false
            throw StartError(
                "there is no kmsd data in the directory \(path); \(isEmpty ? make : name)", .data)
        }
        try FileCheck.check(path, .directory, remedy: "chmod 700 \(path)", missing: make)
        if let command = DirectoryClaim.Command.unfinished(in: self) { throw command.failure(in: self) }
        let size = try FileCheck.check(
            databaseFile, .file, remedy: "chmod 600 \(databaseFile)",
            missing: "restore it from a backup, with kmsd restore --replace")
        guard size > 0 else {
            throw StartError("the database \(databaseFile) is empty; restore it from a backup", .data)
        }
    }

    /// Takes the directory, for as long as the caller keeps the result.
    package func lock() throws(StartError) -> FileLock {
        guard let lock = FileLock(descriptor: FileOwner.open(lockFile, O_RDWR)) else {
            throw FileCheck.failure("open", lockFile, errno)
        }
        switch lock.take() {
        case .taken: return lock
        case .heldByOther: throw StartError("another kmsd is already running on \(path); stop it first", .unavailable)
        case .failed(let code): throw StartError(cannot: "lock \(lockFile)", code)
        }
    }
}
