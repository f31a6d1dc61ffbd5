import FortanixAPI
import KMSAdmin

/// Names of the ids that entries of the audit log have, whatever they are of. What may not be listed keeps its id.
final class AuditNames {
    private var names: [String: String] = [:]

    /// Looks up who and what an entry is about, deleted or not.
    func complete(for hit: AuditHit, _ client: AdminClient) {
        let record = hit.source
        if let id = record.objectID { learn(id, in: Self.lists(of: record), recorded: record.objectName, client) }
        if let id = record.actorID {
            let list: ObjectList = record.actorType == "User" ? .users : record.actorType == "App" ? .apps : .plugins
            learn(id, in: [list], recorded: record.actorName, client)
        }
    }

    /// Today's name takes precedence, because other commands accept it.
    private func learn(_ id: String, in lists: [ObjectList], recorded: String?, _ client: AdminClient) {
        if names[id] == nil {
            names[id] = currentName(of: id, in: lists, client) ?? Self.lastName(of: id, client) ?? id
        }
        if names[id] == id, let recorded { names[id] = recorded }
    }

    private func currentName(of id: String, in lists: [ObjectList], _ client: AdminClient) -> String? {
        // An app cannot look up users and other apps.
        let isUser = if case .user = client.identity { true } else { false }
        for list in lists where isUser || list == .keys {
            if let name = client.names.name(of: id, in: list, client) { return name }
        }
        return nil
    }

    /// Where the object of a record can be.
    private static func lists(of record: AuditRecord) -> [ObjectList] {
        switch record.objectType.flatMap(AuditObjectType.init) {
        case .securityObject: return [.keys]
        case .group: return [.groups]
        case .app: return [.apps]
        case .user: return [.users]
        case .plugin: return [.plugins]
        case .account, .approvalRequest: return []
        case nil: break
        }
        switch AuditAction(rawValue: record.actionType) {
        case .plugin: return [.plugins]
        case .administrative: return [.keys, .apps, .groups, .users, .plugins]
        default: return [.keys]
        }
    }

    subscript(id: String?) -> String? { id.map { names[$0] ?? $0 } }

    private static func lastName(of id: String, _ client: AdminClient) -> String? {
        var filter = administration
        filter.add("object_id", id)
        return (try? AuditPages(client: client, filter: filter).page(size: 1))?.first?.source.objectName
    }

    /// The IDs of the objects that had a name when they were changed or deleted, the latest first.
    ///
    /// - Parameters:
    ///   - since: seconds since 1970; what ended before has no records after it.
    ///   - pages: of the log of changes, the newest first; this log is as long as many keys were ever made.
    static func ids(
        of type: AuditObjectType, named name: String, since: Int64?, pages: Int, _ client: AdminClient
    ) throws -> [String] {
        var filter = administration
        filter.add("range_from", since.map(String.init))
        var found: [String] = []
        try AuditPages(client: client, filter: filter).forEachNewestFirst(pages: pages) { hit in
            let record = hit.source
            guard record.objectType == type.rawValue, record.objectName == name, let id = record.objectID else {
                return
            }
            if !found.contains(id) { found.append(id) }
        }
        return found
    }

    private static var administration: AuditFilter {
        var filter = AuditFilter()
        filter.add("action_type", AuditAction.administrative.rawValue)
        return filter
    }
}
