// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSNginx
import KMSServing

extension LocalNginx {
    /// The handshakes that must succeed before the old master process ends take at most this long.
    private static var checkMilliseconds: Int { 5_000 }

    /// Makes NGINX read the module's settings, by a binary upgrade.
    func restartWithNewSettings(in transaction: Transaction) throws {
        try transaction.test()
        if isRunning { try BinaryUpgrade.run(self, in: transaction, verify: verifyHandshakes) }
    }

    /// Restarts an NGINX that has other settings than the module's file. A reload would not read them.
    ///
    /// - Returns: whether a restart was needed.
    func restartIfOutdated(in transaction: Transaction) throws -> Bool {
        guard try ModuleSettings.isOutdated(in: self) else { return false }
        do {
            try reread().restartWithNewSettings(in: transaction)
        } catch {
            Output.note("NGINX could not be restarted. \(CommandFailure(error).sentence)")
            throw ModuleSettings.lackOfRestart
        }
        Output.note("NGINX has restarted with the new settings, without downtime")
        return true
    }

    private func verifyHandshakes() throws {
        try ModuleSettings.checkLoaded(by: self)
        let machine = try Machine(self)
        let sites = try machine.nginx.installations.filter(\.usesKMS)
        for status in Observer(machine).check(sites, milliseconds: Self.checkMilliseconds).statuses {
            guard case .handshakeFailed = status.observation.served else { continue }
            throw CommandFailure(
                .unreachable, "\(status.site.title): \(status.observation.served.cause ?? "")",
                remedy: "See NGINX's error log.")
        }
    }
}
