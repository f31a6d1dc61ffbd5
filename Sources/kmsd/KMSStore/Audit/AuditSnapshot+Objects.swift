internal import FortanixAPI
package import GRDB
internal import KMSModel
internal import KMSSupport

/// Snapshots of the objects that have more fields than the API shows.
extension AuditSnapshot {
    package init(_ object: some Encodable, configured owner: ClientConfigurationStore.Owner, in db: Database) throws {
        try self.init(object, extra: ["client_configurations": try ClientConfigurationStore.value(of: owner, in: db)])
    }

    package init(app: AppRecord, in db: Database) throws {
        let groups = app.groups.mapValues { granted -> JSONValue in
            guard let granted else { return .text("all") }
            return .array(AppPermission.allCases.filter(granted.contains).map { .text($0.rawValue) })
        }
        var extra: [String: JSONValue?] = [:]
        extra["groups"] = .object(groups)
        extra["client_configurations"] = try ClientConfigurationStore.value(of: .app(app.id), in: db)
        extra["certificate_sha256"] = app.certificateHash.map { JSONValue.text(Hex.text($0)) }
        extra["previous_key_valid_until"] = app.previous.map { JSONValue.text($0.until.rfc3339) }
        extra["vote_suspended"] = .flag(try SuspendedVotes.contains(app.id, in: db))
        try self.init(app.wire(withPermissions: false, lastUse: .never), extra: extra)
    }
}
