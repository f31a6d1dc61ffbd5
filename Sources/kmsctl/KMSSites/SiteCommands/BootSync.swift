// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import KMSServing

/// `kmsctl nginx sync --before-start`: writes the files without which NGINX cannot start.
package enum BootSync {
    /// If none is missing, it needs neither the KMS nor the lock. So an outage delays no NGINX that could start.
    package static func run(_ path: String?, _ connection: ConnectionOptions) throws -> [SiteSync.Outcome] {
        guard !ContainerStart.isInContainer else {
            try ContainerStart.writeFiles(connection)
            return []
        }
        let nginx = try LocalNginx(path: path)
        guard try !missingSites(Inventory(nginx)).isEmpty || HTTPChallenge(nginx).isSnippetMissing else { return [] }
        let machine = try Machine(nginx, MachineSettings(connection))
        return try machine.whileLocked {
            var options = SiteSync.Options.deployment
            options.coversGroup = false
            options.coversFollowers = false
            let sync = SiteSync(machine, options: options)
            let outcomes = try sync.run(missingSites(machine.nginx.inventory))
            if outcomes.isEmpty, try machine.nginx.challenge.isSnippetMissing, let failure = sync.failure {
                throw failure
            }
            return outcomes
        }
    }

    private static func missingSites(_ inventory: Inventory) -> [InstalledSite] {
        inventory.sites.filter {
            $0.isManaged && inventory.uses.keyFiles.contains($0.keyFile) && PrivateFile.isMissingOrEmpty($0.keyFile)
        }
    }
}
