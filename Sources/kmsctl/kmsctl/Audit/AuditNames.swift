import FortanixAPI
import KMSAdmin

/// Names of the ids that entries of the audit log have, whatever they are of. What may not be listed keeps its id.
final class AuditNames {
    private var names: [String: String] = [:]

    /// Looks up who and what an entry is about, deleted or not. What is not found keeps its id for good.
    func complete(for hit: AuditHit, _ client: AdminClient) {
        let record = hit.source
        if let deleted = DeletedObject(record) { names[deleted.id] = deleted.name }
        if let id = record.objectID, names[id] == nil { names[id] = name(id, Self.list(of: record), client) }
        if let id = record.actorID, names[id] == nil {
            let list: ObjectList = record.actorType == "User" ? .users : record.actorType == "App" ? .apps : .plugins
            names[id] = name(id, list, client)
        }
    }

    private func name(_ id: String, _ list: ObjectList, _ client: AdminClient) -> String {
        // An app learns nothing of users and other apps.
        let isUser = if case .user = client.identity { true } else { false }
        let name = isUser || list == .keys ? client.names.name(of: id, in: list, client) : nil
        return name ?? DeletedObject.find(id: id, client)?.name ?? id
    }

    /// Where the object of a record is: kmsd tells the route of a request that it refused, and names what it changed first.
    private static func list(of record: AuditRecord) -> ObjectList {
        if let list = ObjectList.allCases.first(where: { record.message.contains(" \($0.path)/") }) { return list }
        switch record.actionType {
        case AuditAction.plugin.rawValue: return .plugins
        case AuditAction.administrative.rawValue: break
        default: return .keys
        }
        // After whoever did it a second name follows, which is a key's.
        guard let (_, rest) = QuotedText.first(in: record.message[...]), QuotedText.first(in: rest) == nil else {
            return .keys
        }
        let words: [(String, ObjectList)] = [
            ("Group ", .groups), ("App ", .apps), ("API key of app ", .apps), ("User ", .users), ("Plugin ", .plugins),
        ]
        return words.first { record.message.hasPrefix($0.0) }?.1 ?? .keys
    }

    subscript(id: String?) -> String? { id.map { names[$0] ?? $0 } }
}

/// Something that is gone, as the record of its end tells: `App "web" deleted`, `User "a@example.org" deleted "web-key"`.
struct DeletedObject {
    enum Kind { case app, key }

    var id: String
    var kind: Kind?
    var name: String

    /// nil: the record is about something else.
    init?(_ record: AuditRecord) {
        guard let id = record.objectID, record.outcome ?? "success" == "success",
            let (first, rest) = QuotedText.first(in: record.message[...])
        else { return nil }
        self.id = id
        if rest == " deleted" {
            kind = record.message.hasPrefix("App ") ? .app : nil
            name = first
        } else if rest.hasPrefix(" deleted "), let (second, end) = QuotedText.first(in: rest), end.isEmpty {
            kind = .key
            name = second
        } else {
            return nil
        }
    }

    static func find(id: String, _ client: AdminClient) -> DeletedObject? {
        var filter = administration
        filter.add("object_id", id)
        let hits = (try? AuditPages(client: client, filter: filter).page(size: 1)) ?? []
        return hits.first.flatMap { DeletedObject($0.source) }
    }

    /// All of one name, the last one first.
    ///
    /// - Parameters:
    ///   - since: seconds since 1970; what ended before has no records after it.
    ///   - pages: of the log of changes, the newest first; this log is as long as many keys were ever made.
    static func all(
        _ kind: Kind, named name: String, since: Int64?, pages: Int, _ client: AdminClient
    ) throws -> [DeletedObject] {
        var filter = administration
        filter.add("range_from", since.map(String.init))
        var found: [DeletedObject] = []
        try AuditPages(client: client, filter: filter).forEachNewestFirst(pages: pages) { hit in
            if let object = DeletedObject(hit.source), object.kind == kind, object.name == name { found.append(object) }
        }
        return found
    }

    private static var administration: AuditFilter {
        var filter = AuditFilter()
        filter.add("action_type", AuditAction.administrative.rawValue)
        return filter
    }
}
