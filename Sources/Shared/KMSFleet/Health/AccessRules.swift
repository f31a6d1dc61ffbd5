// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSModel

/// Judges who can export or delete the keys of sites.
package enum AccessRules {
    /// Each of these lets an app erase a key that is APPMANAGEABLE.
    private static var deletingPermissions: Set<String> {
        ["MANAGE", "DELETE_SOBJECTS", "DESTROY_SOBJECTS", "DELETE_KEY_MATERIAL"]
    }

    /// The IDs of the groups in which the app can delete keys.
    package static func groups(deletableBy app: App) -> [String] {
        guard app.enabled else { return [] }
        guard case .permissions(let grants) = app.groups else { return app.groups.ids }
        return app.groups.ids.filter { !deletingPermissions.isDisjoint(with: grants[$0] ?? []) }
    }

    /// - Parameters:
    ///   - siteKeys: the versions of the sites' private keys.
    ///   - restriction: the command that lets an app only sign in the group with this ID.
    package static func findings(siteKeys: [Sobject], apps: [App], restriction: (App, String) -> String) -> [Finding] {
        let keys: [Sobject] = siteKeys.filter { $0.state != .destroyed }
        let manageable: Set<String?> = Set(keys.filter { $0.keyOps.contains(.appManageable) }.map(\.groupID))
        var found: [Finding] = []
        for app in apps {
            for group in groups(deletableBy: app) where manageable.contains(group) {
                let remedy: String =
                    "Run `\(restriction(app, group))`. If the app needs further permissions, list them too."
                found.append(Finding(.appCanDelete, of: app.name, "this app can delete a site's key", remedy: remedy))
            }
        }
        // A compromised key cannot be exported.
        for key in keys where key.keyOps.contains(.export) && key.state != .compromised {
            found.append(
                Finding(
                    .keyExportable, of: key.name, "this key of a site is exportable",
                    remedy: "Unless an agent exports it, run `kmsctl key update KEY --no-export`."))
        }
        return found
    }
}
