// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSRenewal
import KMSServing

/// The sync that a command runs on its own machine, so that nobody waits for that machine's timer.
package enum LocalSync {
    /// Does nothing unless this machine is one of the group's web servers. A failure is only a warning, because the
    /// command's change in the KMS stands.
    ///
    /// - Parameter key: the site to deploy; nil only to follow the renewer, and to report.
    /// - Returns: whether a handshake has shown that this machine serves the site's stored chain.
    @discardableResult
    package static func run(key: String?, group: String?, _ kms: Connect, _ options: ConnectionOptions) -> Bool {
        do {
            guard geteuid() == 0 else { return false }
            let machine = try Machine.local(nil, options.withoutOverrides)
            guard machine.isInGroup else { return false }
            let servers = try GroupServers(ofGroup: group, kms())
            guard servers.includesThisMachine || !servers.hasReports else { return false }
            let outcomes = try machine.whileLocked {
                SiteUpgrade.run(on: machine)
                let own = machine.installations.filter { $0.isManaged && $0.key == key }
                let sync = SiteSync(machine, options: .deployment)
                defer { sync.failure.map(warn) }
                return try sync.run(own).filter { !$0.status.isUnused }
            }
            try kms().forgetResponses()
            outcomes.compactMap(\.failure).forEach(warn)
            return outcomes.contains {
                $0.site.server == NginxServer.name && !$0.site.isClient && $0.status.observation.hasSigned
                    && !$0.status.observation.ignoresStoredChain
            }
        } catch {
            warn(CommandFailure(error))

            return false
        }
    }

    private static func warn(_ failure: CommandFailure) {
        Output.noteOnce("warning: this machine's sync has failed. \(failure.sentence)")
    }

    /// The sentence that ends a command which has stored a certificate.
    package static func summary(isServedHere: Bool) -> String {
        guard isServedHere else { return "Each server installs the certificate at its next sync." }
        return "NGINX on this machine serves the certificate. Any other server installs it at its next sync."
    }
}

extension FleetAccess {
    /// Returns whether this machine serves the site's stored chain afterwards.
    @discardableResult
    package func syncThisMachine(for site: StoredSite) -> Bool {
        mayServeSites && LocalSync.run(key: site.key, group: site.groupID, kms, options)
    }
}
