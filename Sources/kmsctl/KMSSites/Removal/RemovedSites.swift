// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSFleet
import KMSNginx
import KMSServing

/// Completes `kmsctl site remove` on a web server.
enum RemovedSites {
    /// Forgets each of the renewer's sites that has lost both its `server` blocks and its key, and returns their names.
    static func forget(among statuses: [SiteStatus], _ observer: Observer) throws -> Set<String> {
        let removed = try statuses.filter { try isRemoved($0, observer) }.map(\.site)
        let server = try observer.machine.nginx
        let nginx = server.nginx
        let adopted = removed.compactMap(\.entry?.name)
        let joined = removed.filter(\.isJoined)
        let release = adopted.isEmpty ? nil : try SiteRelease(nginx, sites: adopted, for: .removalFromKMS)
        // The operator decides on files that another program uses.
        guard !removed.isEmpty, release?.hazards.isEmpty != false,
            joined.isEmpty || FileUsers.warnings(about: joined.map(\.keyFile), nginx).isEmpty
        else { return [] }
        try release?.apply()
        if release == nil, nginx.isRunning {
            try nginx.excludingAgents { try Transaction(nginx.server).testAndReload(nginx) }
        }
        for site in joined { _ = try PrivateFile.remove(site.keyFile) }
        let names = adopted + joined.map(\.name)
        Output.note("the administrator has removed \(Output.firstFew(names)), so this server has deleted its files too")
        release?.report.notes.forEach(Output.note)
        try server.refresh()
        return Set(names)
    }

    private static func isRemoved(_ status: SiteStatus, _ observer: Observer) throws -> Bool {
        let seen = status.observation
        let site = status.site
        guard status.isUnused, !seen.hasStrayKeyFile, seen.hasLostKey, site.isJoined || site.entry != nil,
            !site.isSelfRenewed, let slot = observer.slot(of: site)
        else { return false }
        // The renewer's record shows that this server still sees its group.
        return try slot.isListed() && !slot.renewers().isEmpty && !slot.kms().isAtFallbackNode
    }
}
