internal import Glibc
internal import KMSSupport

/// Looks at files and directories that nobody else may look into.
package enum FileCheck {
    enum Kind {
        case directory, file
        /// A file whose reader checks the mode.
        case secret
    }

    /// - Parameters:
    ///   - remedy: a command that makes the mode right.
    ///   - missing: what to do when it is not there.
    /// - Returns: size in bytes.
    @discardableResult
    static func check(_ file: String, _ kind: Kind, remedy: String, missing: String) throws(StartError) -> Int {
        var status = stat()
        guard stat(file, &status) == 0 else {
            let reason = errno
            guard reason == ENOENT else { throw StartError(cannot: "access \(file)", reason) }
            throw StartError("\(file) does not exist; \(missing)", .noInput)
        }
        switch (kind, status.st_mode & S_IFMT) {
        case (.directory, S_IFDIR), (.file, S_IFREG), (.secret, S_IFREG): break
        case (.directory, _):
            throw StartError("\(file) is not a directory; --data must be a directory created by kmsd init", .data)
        case (.file, _), (.secret, _): throw StartError("\(file) is not a regular file; \(missing)", .data)
        }
        guard status.st_mode & 0o077 == 0 || kind == .secret else {
            let mode = String(status.st_mode & 0o7777, radix: 8)
            throw StartError("\(file) is accessible to other users (mode \(mode)); run: \(remedy)", .permission)
        }
        guard access(file, kind == .directory ? X_OK : R_OK) == 0 else { throw failure("read", file, errno) }
        return Int(status.st_size)
    }

    /// A file or directory of kmsd's cannot be used. When it is another user's, the sentence says who has to do what.
    static func failure(_ what: String, _ file: String, _ number: Int32) -> StartError {
        let user = geteuid()
        guard number == EACCES, let owner = FileOwner(of: file)?.user, owner != user else {
            return StartError(cannot: "\(what) \(file)", number)
        }
        // Root may have made it for the user whose directory it is in.
        let isMisplaced = FileOwner(of: Path.parent(of: file))?.user == user
        let remedy =
            isMisplaced
            ? "run as root: chown -R \(FileOwner.name(user)): \(file)" : "run this as \(FileOwner.name(owner))"
        return StartError("cannot \(what) \(file), which belongs to \(FileOwner.name(owner)); \(remedy)", .permission)
    }

    /// Where the disk is mounted that a path is on.
    static func mountPoint(of path: String) -> String {
        guard var directory = Path.resolved(Path.parent(of: path)) else { return Path.parent(of: path) }
        while directory != "/", device(Path.parent(of: directory)) == device(directory) {
            directory = Path.parent(of: directory)
        }
        return directory
    }

    package static func device(_ path: String) -> UInt64? {
        var status = stat()
        return stat(path, &status) == 0 ? UInt64(status.st_dev) : nil
    }

    /// Flushes a file, or a directory so that a name that was made or changed in it survives a power cut.
    package static func sync(_ path: String) throws(StartError) {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw StartError(cannot: "open \(path)", errno) }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 else { throw StartError(cannot: "flush \(path)", errno) }
    }
}
