// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// The one way to change what a server loads: write, test, reload, and roll back.
package final class Transaction: FileTransaction {
    package let server: any DeploymentTarget
    private var reloadSeconds: Int = 0
    /// Whether a reload must replace the server's workers.
    private var watchesWorkers: Bool = false
    private var hasReloaded: Bool = false

    package init(_ server: any DeploymentTarget) { self.server = server }

    package func test() throws(CommandFailure) {
        do {
            reloadSeconds = try server.control.test()
        } catch {
            throw CommandFailure(.input, "the configuration test \(error.reason)", remedy: server.testRemedy)
        }
    }

    /// The test must have passed.
    package func reload(watchingWorkers: Bool) throws(CommandFailure) -> Reload {
        watchesWorkers = watchingWorkers
        do {
            let reload = try server.control.reload(watchingWorkers: watchingWorkers, seconds: reloadSeconds)
            hasReloaded = reload.hasNewWorkers != false
            return reload
        } catch {
            throw CommandFailure(
                .unreachable, "the reload command \(error.reason)",
                remedy: "Make that command work, or start the server if it is stopped. The next run reloads it.")
        }
    }

    /// Makes a rollback reload, although no reload has loaded the changes.
    package func reloadOnFailure() {
        watchesWorkers = true
        hasReloaded = true
    }

    /// Reverts everything or only these staged files, and reloads if the server has loaded them.
    @discardableResult
    package func rollBack(only files: Set<String?>? = nil) throws -> Reload? {
        try revert(only: files)
        return hasReloaded ? try reload(watchingWorkers: watchesWorkers) : nil
    }
}
