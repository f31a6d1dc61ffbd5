// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSSupport

/// The one way to change what a server loads: write, test, reload, and roll back.
package final class Transaction {
    private struct Reversal {
        /// The staged file that it restores. Such a file can be rolled back alone.
        let file: String?
        let run: () throws -> Void
    }

    package let server: WebServer
    private var reversals: [Reversal] = []
    private var reloadSeconds: Int = 0
    /// The configuration whose workers a reload must replace.
    private var watched: NginxConfiguration?
    private var hasReloaded: Bool = false

    package init(_ server: WebServer) { self.server = server }

    /// Rolls everything back if `body` fails.
    package static func run(_ nginx: LocalNginx, _ body: (Transaction) throws -> Void) throws {
        let transaction = Transaction(nginx.server)
        try nginx.excludingAgents {
            do {
                try body(transaction)
            } catch {
                var failure = CommandFailure(error)
                do {
                    try transaction.rollBack().map(requireNewWorkers)
                    failure.message += "; NGINX and its files are as before"
                } catch {
                    failure.message += "; the rollback failed too: \(CommandFailure(error).message)"
                }
                throw failure
            }
        }
    }

    // MARK: The server

    package func test() throws(CommandFailure) {
        do {
            reloadSeconds = try server.control.test()
        } catch {
            throw CommandFailure(
                .input, "the configuration test \(error.reason)",
                remedy: server.isNginx ? "Fix the error that `nginx -t` prints." : "Fix the error above.")
        }
    }

    /// The test must have passed.
    package func reload(watching nginx: NginxConfiguration?) throws(CommandFailure) -> Reload {
        watched = nginx
        do {
            let reload = try server.control.reload(nginx, seconds: reloadSeconds)
            hasReloaded = reload.hasNewWorkers != false
            return reload
        } catch {
            throw CommandFailure(
                .unreachable, "the reload command \(error.reason)",
                remedy: "Start the server if it is stopped. The next run reloads it.")
        }
    }

    /// Fails unless NGINX is stopped, or has new workers afterwards.
    package func testAndReload(_ nginx: LocalNginx) throws {
        try test()
        if nginx.isRunning { try Self.requireNewWorkers(reload(watching: nginx.configuration)) }
    }

    private static func requireNewWorkers(_ reload: Reload) throws {
        guard reload.hasNewWorkers != true else { return }
        throw CommandFailure(
            .unreachable, "NGINX did not reload",
            remedy: "See its error log. If it has used other KMS settings since its start, restart it first.")
    }

    // MARK: Rolling back

    package func onFailure(_ reversal: @escaping () throws -> Void) {
        reversals.append(Reversal(file: nil, run: reversal))
    }

    /// Makes a rollback reload, although no reload has loaded the changes.
    func reloadOnFailure(watching nginx: NginxConfiguration) {
        watched = nginx
        hasReloaded = true
    }

    /// Reverts everything or only these staged files, and reloads if the server has loaded them.
    @discardableResult
    package func rollBack(only files: Set<String?>? = nil) throws -> Reload? {
        // An error ends the loop: if a configuration file cannot be restored, the files that it names must stay.
        for reversal in reversals.reversed() where files?.contains(reversal.file) ?? true { try reversal.run() }
        return hasReloaded ? try reload(watching: watched) : nil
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

    // MARK: Deleting files

    /// Where `remove` keeps a file during the test. NGINX and HAProxy skip such a name when they read a directory.
    package static func aside(_ path: String) -> String { "\(Path.parent(of: path))/.\(path.fileName).kmsctl-removed" }

    /// Deletes the files if `nginx -t` passes without them, and otherwise keeps all. It does not follow symbolic links.
    ///
    /// Missing files are ignored. After a kill, a call with the same paths finishes or restores. It takes the lock of
    /// `run`, so it must not be called inside that.
    package static func remove(_ paths: [String], from nginx: LocalNginx) throws {
        let files: [String] = paths.unique.filter { Path.isTaken($0) || Path.isTaken(aside($0)) }
        guard !files.isEmpty else { return }
        try run(nginx) { transaction in
            transaction.onFailure { try putBack(files) }
            for file in files {
                var status: stat = stat()
                guard lstat(file, &status) == 0 else { continue }
                guard status.st_mode & S_IFMT != S_IFDIR else {
                    throw CommandFailure(.input, "\(file) is a directory, not a file", remedy: "Move it away.")
                }
                guard rename(file, aside(file)) == 0 else { throw removalFailure(file) }
            }
            do {
                try transaction.test()
            } catch {
                throw CommandFailure(
                    .input, "`nginx -t` fails without \(Output.firstFew(files))",
                    remedy: "Fix the error above. If it names such a file, change the line that still uses it.")
            }
        }
        for file in files.map(aside) where unlink(file) != 0 && errno != ENOENT { throw removalFailure(file) }
    }

    /// Restores the files that `remove` has moved aside, unless their names are taken again.
    package static func putBack(_ paths: [String]) throws {
        for path in paths.reversed() where Path.isTaken(aside(path)) && !Path.isTaken(path) {
            guard rename(aside(path), path) == 0 else { throw PrivateFile.failure(path) }
        }
    }

    private static func removalFailure(_ path: String) -> CommandFailure {
        let reason: String = String(cString: strerror(errno))
        return CommandFailure(
            .input, "cannot remove \(path): \(reason)",
            remedy: "Make the file and its directory writable, and run the command again.")
    }
}
