// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSServing
import KMSSupport

extension Transaction {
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

    /// Fails unless NGINX is stopped, or has new workers afterwards.
    package func testAndReload(_ nginx: LocalNginx) throws {
        try test()
        if nginx.isRunning { try Self.requireNewWorkers(reload(watchingWorkers: true)) }
    }

    private static func requireNewWorkers(_ reload: Reload) throws {
        guard reload.hasNewWorkers != true else { return }
        throw CommandFailure(
            .unreachable, "NGINX did not reload",
            remedy: "See its error log. If it has used other KMS settings since its start, restart it first.")
    }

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

    private static func removalFailure(_ path: String) -> CommandFailure {
        let reason: String = String(cString: strerror(errno))
        return CommandFailure(
            .input, "cannot remove \(path): \(reason)",
            remedy: "Make the file and its directory writable, and run the command again.")
    }
}
