// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSSupport

/// A temporary copy of what one run of lego needs, for a `LegoUser`. The renewer's own folder stays root's.
///
/// Root writes to it only while the user cannot enter it, and reads back only files that the user owns.
package final class LegoSandbox {
    private let user: LegoUser
    private let original: String
    private let root: String
    /// The locked folder. The lock shows that the sandbox is in use.
    private let lock: FileLock
    private var fileCount: Int = 0

    package var directory: String { root + "/work" }

    private static var prefix: String { "kmsctl-lego-" }
    /// A sandbox gets this file once it is locked.
    private static var marker: String { "/locked" }
    private static var maxResultBytes: Int { 1 << 20 }
    private static var maxEntries: Int { 1_000 }
    /// A DNS provider's program can be among the files.
    private static var maxInputBytes: Int { 256 << 20 }

    /// - Parameter original: lego's directory.
    package init(_ original: String, for user: LegoUser) throws {
        Self.removeAbandoned()
        guard let root = TemporaryPath.makeFolder("/tmp/" + Self.prefix) else { throw PrivateFile.failure("/tmp") }
        self.user = user
        self.original = original
        self.root = root
        guard let lock = FileLock(folder: root), lock.take(waiting: true) == .taken else {
            throw PrivateFile.failure(root)
        }
        self.lock = lock
        try PrivateFile.replace(root + Self.marker, with: [], mode: 0o600)
        try give(original, as: directory)
    }

    deinit { Self.remove(root) }

    private static func remove(_ folder: String) {
        // Unlike FileManager, rm follows no link that replaces a directory meanwhile.
        try? Subprocess.run(["/bin/rm", "-rf", "--", folder], environment: .basic, seconds: 60)
    }

    /// An interrupted command leaves its sandbox, with a copy of the account's key.
    private static func removeAbandoned() {
        for name in (try? GivenFile.names(inFolder: "/tmp")) ?? [] where name.hasPrefix(prefix) {
            let folder = "/tmp/" + name
            var status = stat()
            guard let lock = FileLock(folder: folder, followsLink: false), fstat(lock.descriptor, &status) == 0,
                status.st_uid == geteuid(), PrivateFile.exists(folder + marker), lock.take() == .taken
            else { continue }
            lock.holding { remove(folder) }
        }
    }

    /// Returns the command and the variables for a run in the sandbox, and opens that to the user.
    package func enter(_ command: [String], _ options: LegoOptions) throws -> (
        command: [String], variables: [String: String]
    ) {
        var variables = options.variables ?? [:]
        for (name, value) in variables where LegoOptions.namesFiles(variable: name) {
            variables[name] = try value.split(separator: ":").map { try reachable(String($0)) }.joined(separator: ":")
        }
        if ["route53", "lightsail"].contains(options.provider) {
            try give((variables["HOME"] ?? "/root") + "/.aws", as: directory + "/.aws")
        }
        variables["HOME"] = directory
        variables["USER"] = LegoUser.name
        variables["TMPDIR"] = nil
        let words = try zip([""] + command, command).map { previous, word in
            previous == "--http.webroot" ? directory : try translated(word)
        }
        guard chmod(root, 0o711) == 0 else { throw PrivateFile.failure(root) }
        return (user.prefix + words, variables)
    }

    private func translated(_ word: String) throws -> String {
        if word.hasPrefix(original) { return directory + word.dropFirst(original.count) }
        // A hook's value has several words, and an option can be joined to its value.
        let paths = [word] + word.split(whereSeparator: "= ".contains).map(String.init)
        return try paths.unique.filter { $0.hasPrefix("/") }.reduce(word) { try $0.replacing($1, with: reachable($1)) }
    }

    /// The path itself, or that of a copy if the operator has named a file that only root can read.
    private func reachable(_ path: String) throws -> String {
        guard path.hasPrefix("/"), let file = Self.status(of: path), file.st_mode & S_IFMT == S_IFREG else {
            return path
        }
        let folders = path.ancestry.dropFirst() + path.realPath.ancestry.dropFirst()
        let isInOpenFolder = folders.allSatisfy { (Self.status(of: $0)?.st_mode ?? 0) & S_IXOTH != 0 }
        let needed = file.st_mode & S_IXUSR == 0 ? S_IROTH : S_IROTH | S_IXOTH
        if isInOpenFolder, file.st_mode & needed == needed || file.st_uid == user.uid { return path }
        fileCount += 1
        let copy = "\(root)/\(fileCount)-\(path.fileName)"
        try give(path, as: copy)
        return copy
    }

    private func give(_ source: String, as copy: String) throws {
        guard let status = Self.status(of: source) else { return }
        if status.st_mode & S_IFMT == S_IFDIR {
            guard mkdir(copy, 0o700) == 0 else { throw PrivateFile.failure(copy) }
            for name in (try? GivenFile.names(inFolder: source)) ?? [] {
                try give("\(source)/\(name)", as: "\(copy)/\(name)")
            }
        } else {
            guard var file = try? GivenFile(path: source, limit: Self.maxInputBytes) else {
                throw PrivateFile.failure(source)
            }
            defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
            try PrivateFile.replace(copy, with: file.bytes, mode: 0o700)
        }
        guard chown(copy, user.uid, user.gid) == 0 else { throw PrivateFile.failure(copy) }
    }

    /// Copies the certificate and the account's registration back to lego's directory.
    package func collect(accountFile: String) throws {
        var pending = ["certificates", "registration", accountFile]
        for _ in 0..<Self.maxEntries {
            guard let name = pending.popLast() else { return }
            let descriptor = open("\(directory)/\(name)", O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
            guard descriptor >= 0 else { continue }
            defer { close(descriptor) }
            var status = stat()
            guard fstat(descriptor, &status) == 0, status.st_uid == user.uid else { continue }
            if status.st_mode & S_IFMT == S_IFDIR {
                pending += ((try? GivenFile.names(inFolder: "\(directory)/\(name)")) ?? []).map { "\(name)/\($0)" }
            }
            guard status.st_mode & S_IFMT == S_IFREG else { continue }
            var bytes = [UInt8](repeating: 0, count: min(status.st_size, Self.maxResultBytes))
            defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
            guard read(descriptor, &bytes, bytes.count) == bytes.count else { continue }
            try PrivateFile.makeFolder(of: "\(original)/\(name)")
            try PrivateFile.replace("\(original)/\(name)", with: bytes, mode: 0o600)
        }
    }

    private static func status(of path: String) -> stat? {
        var status = stat()
        return stat(path, &status) == 0 ? status : nil
    }
}
