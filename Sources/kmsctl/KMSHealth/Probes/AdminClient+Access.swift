// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSFleet
import KMSSupport

extension AdminClient {
    /// The sites' keys that are exportable, and the apps that can delete one.
    package func accessFindings(of sites: [FleetTable.Site]) -> [Finding] {
        guard !sites.isEmpty else { return [] }
        do {
            let apps: [App] = try allByName(App.self, where: [("group_permissions", "true")])
            let groups: [String?: [FleetTable.Site]] = Dictionary(grouping: sites, by: \.group_id)
            let isDeletable: Bool = apps.flatMap(AccessRules.groups(deletableBy:)).contains { groups[$0] != nil }
            let names: Set<String> = Set(sites.map(\.key))
            let keys: [Sobject] = try objects(onlyExportable: !isDeletable).filter {
                $0.isPrivateKey && names.contains($0.originalName)
            }
            return AccessRules.findings(siteKeys: keys, apps: apps) { app, id in
                let grant: String = "\(groups[id]?.first?.group ?? id)=SIGN"
                return "kmsctl app update \(app.name.shellWord) --group \(grant.shellWord)"
            }
        } catch {
            return [.unknown(.access, "the permissions could not be checked: \(CommandFailure(error).message)")]
        }
    }

    /// The CAs with whose keys a web server can sign.
    package func accessFindings(of authorities: [FleetTable.Authority]) -> [Finding] {
        authorities.compactMap { authority in
            do {
                let servers = try signingServers(inGroup: authority.group_id)
                guard !servers.isEmpty else { return nil }
                return Finding(
                    .authorityShared, of: authority.key, "\(Output.firstFew(servers)) can sign with this CA's key",
                    remedy:
                        "They can issue any certificate. Replace the CA with `kmsctl ca create`, and delete its key.")
            } catch {
                return .unknown(.access, "the permissions could not be checked: \(CommandFailure(error).message)")
            }
        }
    }

    /// With kmsd, a default setup needs no listing of its keys.
    private func objects(onlyExportable: Bool) throws -> [Sobject] {
        guard onlyExportable, try isKmsd() else { return try all(Sobject.self) }
        let filter: String = #"{"$and":[{"key_ops":"EXPORT"},{"$not":{"obj_type":"CERTIFICATE"}}]}"#
        return try all(Sobject.self, where: [("filter", filter)])
    }
}
