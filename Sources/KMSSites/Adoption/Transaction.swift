// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSNginx
import KMSSupport

/// Changes to files and to the running NGINX that are all reverted if one step fails.
final class Transaction {
    private let nginx: LocalNginx
    private var reversals: [() throws -> Void] = []
    private var reloadSeconds: Int?

    private init(_ nginx: LocalNginx) { self.nginx = nginx }

    static func run(_ nginx: LocalNginx, _ body: (Transaction) throws -> Void) throws {
        let transaction = Transaction(nginx)
        do {
            try body(transaction)
        } catch {
            var failure = CommandFailure(error)
            do {
                // If a configuration file cannot be restored, the files that it names must stay.
                for reversal in transaction.reversals.reversed() { try reversal() }
                try transaction.reloadSeconds.map(nginx.reload)
                failure.message += "; NGINX and its files are as before"
            } catch {
                failure.message += "; the rollback failed too: \(CommandFailure(error).message)"
            }
            throw failure
        }
    }

    func onFailure(_ reversal: @escaping () throws -> Void) { reversals.append(reversal) }

    func testAndReload() throws {
        let seconds = try nginx.test()
        guard nginx.isRunning else { return }
        try nginx.reload(seconds: seconds)
        reloadSeconds = seconds
    }

    func makeDirectory(_ path: String) throws {
        guard !Path.isTaken(path) else { return }
        guard mkdir(path, 0o755) == 0 else { throw PrivateFile.failure(path) }
        onFailure { rmdir(path) }
    }

    /// - Parameter mode: for a new file. An existing one keeps its owner and mode.
    func write(_ bytes: [UInt8], to path: String, mode: mode_t = 0o644) throws {
        let file = Path.target(of: path)
        let old = PrivateFile.exists(file) ? try InputFile.read(file, what: "the file", limit: 256 << 20).bytes : nil
        guard old != bytes else { return }
        try Self.replace(file, with: bytes, mode: mode)
        onFailure { if let old { try Self.replace(file, with: old, mode: mode) } else { unlink(file) } }
    }

    func save(_ list: SiteList) throws { try write(list.encoded(), to: SiteList.path(nginx), mode: 0o600) }

    /// Does nothing if an earlier run has moved the file.
    func move(_ old: String, to new: String) throws {
        guard Path.isTaken(old) else { return }
        guard !Path.isTaken(new) else {
            throw CommandFailure(.input, "both \(old) and \(new) exist", remedy: "Delete the outdated one.")
        }
        guard rename(old, new) == 0 else { throw PrivateFile.failure(new) }
        onFailure { rename(new, old) }
    }

    private static func replace(_ file: String, with bytes: [UInt8], mode: mode_t) throws {
        var old = stat()
        let exists = stat(file, &old) == 0
        // `include DIR/*` ignores this name, so NGINX starts even if kmsctl is killed.
        guard var new = AtomicFile(file, temporaryPath: Path.parent(of: file) + "/.kmsctl-unfinished", mode: 0o600),
            !exists || fchown(new.descriptor, old.st_uid, old.st_gid) == 0,
            fchmod(new.descriptor, exists ? old.st_mode & 0o7777 : mode) == 0, writeAll(bytes, to: new.descriptor),
            new.commit()
        else { throw PrivateFile.failure(file) }
    }
}
