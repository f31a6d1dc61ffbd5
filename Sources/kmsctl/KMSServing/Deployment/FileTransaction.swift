// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSSupport

/// Changes files, and can revert each change.
package class FileTransaction {
    private struct Reversal {
        /// The staged file that it restores. Such a file can be reverted alone.
        let file: String?
        let run: () throws -> Void
    }

    private var reversals: [Reversal] = []

    package init() {}

    package func onFailure(_ reversal: @escaping () throws -> Void) {
        reversals.append(Reversal(file: nil, run: reversal))
    }

    /// Reverts everything, or only these staged files.
    package func revert(only files: Set<String?>? = nil) throws {
        // An error ends the loop: if a configuration file cannot be restored, the files that it names must stay.
        for reversal in reversals.reversed() where files?.contains(reversal.file) ?? true { try reversal.run() }
    }

    // MARK: Staged files

    /// The file with the old content of a staged file. It outlasts a kill, so the next run can finish or roll back.
    package static func backup(of file: String) -> String { file + ".previous" }

    /// An existing file keeps its owner, mode, ACL and extended attributes, also through a rollback.
    package func stage(_ bytes: [UInt8], in file: String) throws {
        let backup = Self.backup(of: file)
        let attributes = FileAttributes(of: file)
        func write(_ bytes: [UInt8], to path: String) throws {
            guard let attributes else { return try PrivateFile.write(bytes, to: path, mode: 0o644) }
            try Self.create(path, with: bytes) { attributes.apply(to: $0) }
        }
        if !PrivateFile.exists(backup) {
            let old = try PrivateFile.exists(file) ? InputFile.read(file, what: "the file to replace").bytes : []
            try write(old, to: backup)
        }
        try write(bytes, to: file)
    }

    /// Lets a rollback restore a file that this run or an earlier one has staged.
    package func restoreOnFailure(_ file: String) {
        reversals.append(
            Reversal(file: file) {
                guard rename(Self.backup(of: file), file) != 0 else { return }
                throw CommandFailure(.cannotCreate, PrivateFile.failure(file).message)
            })
    }

    // MARK: Other files

    package func makeDirectory(_ path: String) throws {
        guard !Path.isTaken(path) else { return }
        guard mkdir(path, 0o755) == 0 else { throw PrivateFile.failure(path) }
        onFailure { rmdir(path) }
    }

    /// - Parameter mode: for a new file. An existing one keeps its owner, mode, ACL and extended attributes.
    package func write(_ bytes: [UInt8], to path: String, mode: mode_t = 0o644) throws {
        let file = Path.target(of: path)
        let old = PrivateFile.exists(file) ? try InputFile.read(file, what: "the file", limit: 256 << 20).bytes : nil
        guard old != bytes else { return }
        try Self.replace(file, with: bytes, mode: mode)
        onFailure { if let old { try Self.replace(file, with: old, mode: mode) } else { unlink(file) } }
    }

    /// Does nothing if an earlier run has moved the file. It replaces only an empty file, as a failed certbot leaves one.
    package func move(_ old: String, to new: String) throws {
        guard Path.isTaken(old) else { return }
        var status: stat = stat()
        let isTaken: Bool = lstat(new, &status) == 0
        guard !isTaken || (status.st_mode & S_IFMT == S_IFREG && status.st_size == 0) else {
            throw CommandFailure(
                .input, "both \(old) and \(new) exist",
                remedy: "Keep \(old). Move \(new) away, after copying any settings that only it has.")
        }
        let empty: FileAttributes? = isTaken ? FileAttributes(of: new) : nil
        guard rename(old, new) == 0 else { throw PrivateFile.failure(new) }
        onFailure {
            guard rename(new, old) == 0 else { throw PrivateFile.failure(old) }
            if let empty { try Self.create(new, with: []) { empty.apply(to: $0) } }
        }
    }

    private static func replace(_ file: String, with bytes: [UInt8], mode: mode_t) throws {
        guard PrivateFile.exists(file) else { return try create(file, with: bytes) { fchmod($0, mode) == 0 } }
        guard let attributes = FileAttributes(of: file) else { throw PrivateFile.failure(file) }
        try create(file, with: bytes) { attributes.apply(to: $0) }
    }

    private static func create(_ file: String, with bytes: [UInt8], setAttributes: (CInt) -> Bool) throws {
        // `include DIR/*` ignores this name, so NGINX starts even if kmsctl is killed.
        guard var new = AtomicFile(file, temporaryPath: Path.parent(of: file) + "/.kmsctl-unfinished", mode: 0o600),
            writeAll(bytes, to: new.descriptor), setAttributes(new.descriptor), new.commit()
        else { throw PrivateFile.failure(file) }
    }

    // MARK: Deleted files

    /// Where a file waits while a test shows whether it can be deleted. NGINX and HAProxy skip such a name when they read a directory.
    package static func aside(_ path: String) -> String { "\(Path.parent(of: path))/.\(path.fileName).kmsctl-removed" }

    /// Restores the files that were moved aside, unless their names are taken again.
    package static func putBack(_ paths: [String]) throws {
        for path in paths.reversed() where Path.isTaken(aside(path)) && !Path.isTaken(path) {
            guard rename(aside(path), path) == 0 else { throw PrivateFile.failure(path) }
        }
    }
}
