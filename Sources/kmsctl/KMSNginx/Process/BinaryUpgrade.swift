// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSServing
import KMSSupport

/// Restarts NGINX without closing its listening sockets, by the signals of its manual's "Upgrading Executable on the Fly".
package enum BinaryUpgrade {
    /// The new master process loads every key, as `nginx -t` does.
    private static var startMilliseconds: Int { 120_000 }
    private static var stopMilliseconds: Int { 30_000 }

    /// The old master process ends only after `verify` has passed. Otherwise it takes over again.
    package static func run(_ nginx: LocalNginx, in transaction: Transaction, verify: () throws -> Void) throws {
        let configuration: NginxConfiguration = nginx.configuration
        let oldPIDFile: String = configuration.pidFile + ".oldbin"
        guard let old = NginxProcess(configuration) else { return }
        kill(old.pid, SIGUSR2)
        var new: NginxProcess?
        var hasBegun: Bool = false
        let ignored: Deadline = Deadline(milliseconds: 5_000)
        wait(startMilliseconds) {
            new = NginxProcess(configuration).flatMap { $0.pid == old.pid || $0.workers.isEmpty ? nil : $0 }
            // The old master renames its PID file, and takes that back if the new one exits.
            let isBack: Bool = NginxProcess(configuration)?.pid == old.pid
            if !isBack { hasBegun = true }
            return new != nil || (isBack && (hasBegun || ignored.isOver))
        }
        guard let new else {
            throw CommandFailure(
                .unreachable, "NGINX did not start a new master process",
                remedy:
                    "See its error log. It must be started by its full path, and an earlier upgrade must have ended.")
        }
        do {
            kill(old.pid, SIGWINCH)
            guard wait(stopMilliseconds, until: { old.workers.isEmpty }) else {
                throw CommandFailure(
                    .unreachable, "NGINX's old workers did not stop", remedy: "A binary upgrade needs `daemon on`.")
            }
            try verify()
        } catch {
            if old.workers.isEmpty { kill(old.pid, SIGHUP) }
            wait(stopMilliseconds) { !old.workers.isEmpty }
            kill(new.pid, SIGQUIT)
            wait(stopMilliseconds) { NginxProcess(configuration)?.pid == old.pid }
            // The rollback's reload then records the old master's state again.
            transaction.reloadOnFailure()
            throw error
        }
        kill(old.pid, SIGQUIT)
        // It exits after its last request, which can take longer.
        wait(2_000) { !Path.isTaken(oldPIDFile) }
    }

    @discardableResult
    private static func wait(_ milliseconds: Int, until isDone: () -> Bool) -> Bool {
        let deadline: Deadline = Deadline(milliseconds: milliseconds)
        while !isDone() {
            if deadline.isOver { return false }
            Gate.pause(milliseconds: 20)
        }
        return true
    }
}
