internal import FoundationEssentials
internal import Glibc
internal import KMSSupport

/// A directory that this process fills with a new database. It is locked meanwhile, and a marker file stays in it if the
/// process is killed.
package struct DirectoryClaim {
    package enum Command: String, CaseIterable {
        case initialize = "init"
        case restore

        package static func unfinished(in directory: DataDirectory) -> Command? {
            allCases.first { access($0.marker(in: directory), F_OK) == 0 }
        }

        func marker(in directory: DataDirectory) -> String { "\(directory.path)/\(rawValue).unfinished" }

        /// The error for a directory with this command's marker.
        func failure(in directory: DataDirectory) -> StartError {
            let remedy = self == .restore ? "" : "remove that directory and "
            return StartError(
                "\(rawValue) did not finish in \(directory.path); \(remedy)run kmsd \(rawValue) again", .data)
        }
    }

    private let command: Command
    private let directory: DataDirectory
    /// The locked directory itself.
    private let lock: FileLock
    private let isOurs: Bool

    /// Makes the directory, or takes an empty one that exists, with mode 0700.
    ///
    /// - Throws: `StartError` when there is something in it or another command fills it; nothing is touched then.
    package init(_ directory: DataDirectory, for command: Command) throws(StartError) {
        self.command = command
        self.directory = directory
        let path = directory.path
        isOurs = mkdir(path, 0o700) == 0
        guard isOurs || errno == EEXIST else { throw failure("create the directory", path) }
        guard let lock = FileLock(folder: path) else {
            guard errno == ENOTDIR else { throw failure("open the directory", path) }
            throw StartError("\(path) is not a directory; nothing was changed. Specify a new directory", .cannotCreate)
        }
        self.lock = lock
        try take()
    }

    private func take() throws(StartError) {
        let path = directory.path
        guard lock.take() == .taken else {
            guard errno == EWOULDBLOCK else { throw failure("lock", path) }
            throw StartError("another kmsd init or restore is running in \(path); nothing was changed", .unavailable)
        }
        guard let entries = try? FileManager.default.contentsOfDirectory(atPath: path) else {
            throw StartError("cannot list the directory \(path)", .permission)
        }
        // The root of a new file system has lost+found.
        let files = entries.filter { $0 != "lost+found" }.map { path + "/" + $0 }
        if let unfinished = Command.unfinished(in: directory) {
            guard unfinished == .restore, command == .restore else { throw unfinished.failure(in: directory) }
            return try resume(files)
        }
        if command != .restore, files.contains(directory.databaseFile) {
            throw StartError(
                "\(path) is not empty: it has a KMS already, and nothing was changed. Start that KMS with "
                    + "`systemctl enable --now kmsd` or `kmsd serve`. Its keys are lost when you remove the directory",
                .cannotCreate)
        }
        guard files.isEmpty else {
            let state = command == .restore ? "not an empty directory" : "not empty"
            throw StartError(
                "\(path) is \(state); nothing was changed. Specify a new directory. "
                    + "If the existing one contains a KMS, its keys are lost when you remove it",
                .cannotCreate)
        }
        guard fchmod(lock.descriptor, 0o700) == 0 else { throw failure("set the mode of", path) }
        // One that was there has the owner that somebody gave it.
        guard !isOurs || FileOwner(of: Path.parent(of: path))?.take(lock.descriptor) ?? true else {
            throw failure("change the owner of", path)
        }
        let file = open(marker, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard file >= 0 else { throw failure("write", marker) }
        close(file)
        fsync(lock.descriptor)
    }

    private var marker: String { command.marker(in: directory) }

    /// The files that a command writes before the master key. A key file is never removed: it may be the only copy.
    private var ownFiles: [String] {
        ["", "-wal", "-shm", "-journal", "-rebuilt"].map { directory.databaseFile + $0 } + [directory.authorityFile]
            + AuditJournal.paths(in: directory.path) + [
                RetentionFile(in: directory).path, BackupStatus.path(in: directory), BackupKey.path(in: directory),
            ]
    }

    /// Removes what an interrupted restore wrote.
    private func resume(_ files: [String]) throws(StartError) {
        if let other = files.sorted().first(where: { $0 != marker && !ownFiles.contains($0) }) {
            throw StartError(
                "restore did not finish in \(directory.path), and kmsd does not remove \(other); move that file away "
                    + "and run kmsd restore again", .cannotCreate)
        }
        for file in ownFiles { unlink(file) }
    }

    /// Runs `body` and ends the claim. If that fails, its files are removed.
    package func fill<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            let value = try body()
            try finish()
            return value
        } catch {
            discard()
            throw error
        }
    }

    private func finish() throws(StartError) {
        try FileCheck.sync(directory.path)
        guard unlink(marker) == 0 else { throw failure("remove", marker) }
        fsync(lock.descriptor)
        if isOurs { try? FileCheck.sync(Path.parent(of: directory.path)) }
    }

    /// Removes what was written, and the directory if it was made here.
    package func discard() {
        for file in ownFiles + [marker] { unlink(file) }
        if isOurs { rmdir(directory.path) }
    }
}

private func failure(_ what: String, _ path: String) -> StartError {
    StartError(cannot: "\(what) \(path)", errno, otherwise: .cannotCreate)
}
