// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSFleet
import KMSNginx

/// Completes `kmsctl site remove` on a server that has adopted the site, as `kmsctl nginx remove` would.
enum RemovedSites {
    /// Forgets each of the renewer's sites that has lost both its `server` blocks and its key, and returns their names.
    static func forget(among statuses: [SiteStatus], _ observer: Observer) throws -> Set<String> {
        let names = try statuses.filter { try isRemoved($0, observer) }.compactMap(\.site.entry?.name)
        guard !names.isEmpty else { return [] }
        let release = try SiteRelease(observer.inventory.nginx, sites: names, for: .removalFromKMS)
        // The operator decides on files that another program uses.
        guard !release.hasOtherUsers else { return [] }
        try release.apply()
        Output.note("the administrator has removed \(Output.firstFew(names)), so this server has deleted its files too")
        release.report.notes.forEach(Output.note)
        try observer.refresh()
        return Set(names)
    }

    private static func isRemoved(_ status: SiteStatus, _ observer: Observer) throws -> Bool {
        let seen = status.observation
        guard status.state == .unused, seen.strayKeyFile == nil, seen.keys?.newestCanSign == false,
            let entry = status.site.entry, entry.renewal == nil, let slot = observer.slot(of: status.site)
        else { return false }
        // The renewer's record shows that this server still sees its group.
        guard try slot.isListed(), try !slot.renewers().isEmpty, try !slot.kms().isAtFallbackNode else { return false }
        return try slot.object(entry.key) == nil
    }
}
