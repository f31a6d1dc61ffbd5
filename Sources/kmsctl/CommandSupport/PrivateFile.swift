import ArgumentParser
import Glibc
import KMSSupport
import OpenSSLCrypto

/// A secret goes to a file for its owner only (0600), complete or not there at all: written beside its place and
/// renamed. Into what is there and no regular file, a device or a pipe, it is written as it is.
package enum PrivateFile {
    /// What a path leads to.
    package enum Place: Equatable {
        /// A regular file, or nothing yet; the path without symbolic links at its end.
        case file(String)
        case stream
        /// Standard output or standard error, by the name that /dev or /proc has for it: even a file behind it is the
        /// caller's to place.
        case standard(CInt)
    }

    /// - Throws: `.input` for a folder, and for what is no place for a secret.
    package static func place(of path: String) throws -> Place {
        var status = stat()
        guard stat(path, &status) == 0 else {
            guard errno == ENOENT else { throw failure(path) }
            return .file(Path.target(of: path))
        }
        if isDevicePath(path), let descriptor = standardStream(status) { return .standard(descriptor) }
        switch status.st_mode & S_IFMT {
        case S_IFREG: return .file(Path.target(of: path))
        case S_IFCHR, S_IFIFO: return .stream
        case S_IFDIR:
            throw CommandFailure(.input, "cannot write \(path): it is a directory", remedy: "Specify a file in it.")
        default:
            throw CommandFailure(
                .input, "cannot write \(path): it is not a regular file, pipe or terminal", remedy: "Specify a file.")
        }
    }

    /// Before something is done that cannot be taken back: whether `write` has a chance.
    package static func checkPlace(_ path: String) throws {
        guard case .file(let file) = try place(of: path) else { return }
        try refuseKey(at: file)
        guard access(Path.parent(of: file), W_OK | X_OK) == 0 else { throw failure(path) }
    }

    /// Rejects an option's value unless it can name a regular file.
    package static func validate(_ path: String?, option: String) throws {
        guard let path else { return }
        switch try? place(of: path) {
        case .file?, nil: if !path.isEmpty, path != "-" { return }
        case .stream?, .standard?: break
        }
        throw ValidationError("\(option) must be the path of a regular file.")
    }

    /// Protects a file from a mistyped path, unless it is empty or has only objects with these PEM labels, in any form.
    package static func checkContent(of path: String, isOnly what: String, labels: [String]) throws {
        guard exists(path), case .file(let file) = try place(of: path), !isMissingOrEmpty(file) else { return }
        var old = try InputFile.read(file, what: "the existing file")
        guard !hasOnly(labels, old.takeContent()) else { return }
        throw CommandFailure(
            .input, "\(path) is not \(what), and may contain a private key",
            remedy: "Specify another file. Move or delete it only if nothing uses it."
        )
    }

    private static func hasOnly(_ labels: [String], _ content: Secret) -> Bool {
        guard let blocks = try? PEM.blocks(in: content), blocks.isEmpty || !PEM.hasOtherText(content, than: blocks)
        else { return false }
        // The labels suffice, so that a file with a damaged block can be repaired.
        if !blocks.isEmpty, blocks.allSatisfy({ labels.contains($0.label) }) { return true }
        guard let file = try? KeyFile(content, in: ToolContext.get()) else { return false }
        let hasKey: Bool = file.isLocked || !file.privateKeys.isEmpty || !file.publicKeys.isEmpty
        var found: [String] = file.others
        if !file.certificates.isEmpty { found.append("CERTIFICATE") }
        if !file.requests.isEmpty { found.append("CERTIFICATE REQUEST") }
        return !hasKey && !found.isEmpty && found.allSatisfy(labels.contains)
    }

    /// Creates or replaces a regular file in one step.
    package static func replace(_ file: String, with bytes: [UInt8], mode: mode_t, flushes: Bool = true) throws {
        guard var new = AtomicFile(file), fchmod(new.descriptor, mode) == 0, writeAll(bytes, to: new.descriptor),
            new.commit(flushes: flushes)
        else { throw failure(file) }
    }

    /// Creates a file for a credential without a temporary copy. If kmsctl is killed, the file can be empty.
    package static func create(_ file: String, with secret: Secret) throws {
        let descriptor = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        guard descriptor >= 0 else { throw failure(file) }
        defer { close(descriptor) }
        guard secret.withBytes({ writeAll($0, to: descriptor) }), fsync(descriptor) == 0 else {
            defer { unlink(file) }
            throw failure(file)
        }
    }

    /// - Parameter mode: wider only for public content.
    package static func write(_ bytes: [UInt8], to path: String, mode: mode_t = 0o600) throws {
        switch try place(of: path) {
        case .file(let file):
            try refuseKey(at: file)
            try replace(file, with: bytes, mode: mode)
        case .standard(let descriptor):
            guard writeAll(bytes, to: descriptor) else { throw failure(path) }
        case .stream:
            let descriptor = open(path, O_WRONLY | O_NOCTTY | O_CLOEXEC)
            guard descriptor >= 0 else { throw failure(path) }
            defer { close(descriptor) }
            guard writeAll(bytes, to: descriptor) else { throw failure(path) }
        }
    }

    /// Removes a file of ours; what is no regular file stays.
    ///
    /// - Returns: whether there was one.
    package static func remove(_ path: String) throws -> Bool {
        guard exists(path), case .file(let file) = try place(of: path) else { return false }
        try refuseKey(at: file)
        guard unlink(file) == 0 else {
            throw CommandFailure(.input, "cannot remove \(path): \(String(cString: strerror(errno)))")
        }
        return true
    }

    package static func exists(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 || errno != ENOENT
    }

    /// A file is also empty with only a byte order mark or white space, as editors and `echo` leave it.
    package static func isMissingOrEmpty(_ path: String) -> Bool {
        guard exists(path) else { return true }
        guard var file = try? GivenFile(path: path, limit: 64) else { return false }
        return file.takeContent().withBytes { $0.allSatisfy(" \t\r\n".utf8.contains) }
    }

    /// Makes the missing folders on the way, each for its owner only.
    package static func makeFolder(of path: String) throws {
        let parts = path.split(separator: "/", omittingEmptySubsequences: true).dropLast()
        var folder = path.hasPrefix("/") ? "" : "."
        for part in parts {
            folder += "/" + part
            guard mkdir(folder, 0o700) == 0 || errno == EEXIST else { throw failure(folder) }
        }
    }

    /// A mistyped path must not destroy a private key or kmsd's master key.
    private static func refuseKey(at path: String) throws {
        guard KeyFileKind.isIrreplaceable(path) else { return }
        throw CommandFailure(
            .input, "\(path) holds a private key or a master key, and was not changed", remedy: "Specify another file.")
    }

    private static func isDevicePath(_ path: String) -> Bool { path.hasPrefix("/dev/") || path.hasPrefix("/proc/") }

    private static func standardStream(_ status: stat) -> CInt? {
        [STDOUT_FILENO, STDERR_FILENO].first { descriptor in
            var own = stat()
            return fstat(descriptor, &own) == 0 && own.st_dev == status.st_dev && own.st_ino == status.st_ino
        }
    }

    package static func failure(_ path: String) -> CommandFailure {
        CommandFailure(
            .input, "cannot write \(path): \(String(cString: strerror(errno)))",
            remedy: errno == ENOENT ? "Create the parent directory first." : nil)
    }
}
