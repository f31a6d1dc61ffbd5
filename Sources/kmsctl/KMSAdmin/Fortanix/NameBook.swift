import CommandSupport
import FortanixAPI

/// Names of what has an id in the KMS. They are asked for as they are needed, and after every hundredth question a page of
/// the whole list is read as well: neither few names out of a long list nor many names take long.
package final class NameBook {
    private final class Source {
        let ask: (AdminClient, String) throws -> String?
        /// Ids and names of the next page; nil after the last one.
        let read: (AdminClient) throws -> [(String, String)]?
        var questions = 0
        /// IDs that this list lacks. Another list may have them.
        var missing: Set<String> = []
        /// The KMS refuses to tell.
        var isClosed = false

        init<Item: Listed>(_ type: Item.Type) {
            ask = { client, id in
                try client.get(
                    "\(Item.list.path)/\(AdminClient.escaped(id))", doing: "looking up a name", as: Item.self
                ).listedName
            }
            var pages = ListPages<Item>()
            read = { client in
                try pages.next(client)?.compactMap { item in
                    item.listedID.flatMap { id in item.listedName.map { (id, $0) } }
                }
            }
        }
    }

    private static let questionsPerPage = 100

    private var names: [String: String] = [:]
    private var sources: [ObjectList: Source] = [
        .groups: Source(GroupResponse.self), .apps: Source(App.self), .users: Source(User.self),
        .plugins: Source(Plugin.self), .keys: Source(Sobject.self),
    ]

    /// What is known without a question.
    package func learn(_ name: String, of id: String) { names[id] = name }

    /// nil: the KMS does not tell.
    package func name(of id: String, in list: ObjectList, _ client: AdminClient) -> String? {
        if let name = names[id] { return name }
        guard let source = sources[list], !source.isClosed, !source.missing.contains(id) else { return nil }
        do {
            source.questions += 1
            if source.questions % Self.questionsPerPage == 0, let page = try source.read(client) {
                for (id, name) in page { names[id] = name }
                if let name = names[id] { return name }
            }
            names[id] = try source.ask(client, id)
        } catch let failure as CommandFailure where failure.isRefusal {
            // Each refusal is a record of the audit log.
            source.isClosed = true
        } catch let failure as CommandFailure where failure.code == .notFound {
            source.missing.insert(id)
        } catch {}
        return names[id]
    }
}
