import CommandSupport

/// The pages of a list, one after the other, however long it is.
struct ListPages<Item: Listed> {
    /// Items of a page: the most that every list of the API gives at once.
    private static var size: Int { 1_000 }

    private let query: [String]
    /// The number of items that the server has sent, and their IDs.
    private var count = 0
    private var seen: Set<String> = []
    private var last: String?
    /// The field by which a page starts after the previous one; nil: pages start at an offset.
    private var idField = Item.list.idField
    private var isOver = false

    /// - Parameter filter: parameters of the API and their values.
    init(where filter: [(String, String)] = []) {
        query = filter.map { "\($0.0)=\(AdminClient.escaped($0.1))" }
    }

    /// The items that no earlier page had; nil after the last page.
    mutating func next(_ client: AdminClient) throws -> [Item]? {
        guard !isOver else { return nil }
        var page = try read(client)
        // A server that ignores `start` repeats its first page.
        if idField != nil, !page.isEmpty, !page.contains(where: isNew) {
            idField = nil
            page = try read(client)
        }
        let new = page.filter(isNew)
        guard !new.isEmpty || page.count != Self.size else {
            throw CommandFailure(
                .data, "the KMS repeats a page of \(Item.list.rawValue), so the list would be incomplete",
                remedy: "Check that no proxy drops the query parameters.")
        }
        seen.formUnion(new.compactMap(\.listedID))
        last = page.last?.listedID
        count += page.count
        isOver = page.count < Self.size || new.isEmpty
        // DSM sends all approval requests in one response.
        if !isOver, Item.list == .approvals { isOver = try !client.isKmsd() }
        return new
    }

    private func isNew(_ item: Item) -> Bool { item.listedID.map { !seen.contains($0) } ?? (count == 0) }

    private func read(_ client: AdminClient) throws -> [Item] {
        var query = query
        if Item.list != .approvals { query.append("limit=\(Self.size)") }
        if let field = Item.list.idField { query.append("sort=\(field):asc") }
        if idField != nil, let last {
            query.append("start=\(AdminClient.escaped(last))")
        } else if count > 0 {
            query.append("offset=\(count)")
        }
        let path = Item.list.path + (query.isEmpty ? "" : "?" + query.joined(separator: "&"))
        return try client.get(path, doing: "listing the \(Item.list.rawValue)", as: [Item].self)
    }
}

extension AdminClient {
    /// A whole list.
    package func all<Item: Listed>(
        _ type: Item.Type = Item.self, where filter: [(String, String)] = []
    ) throws -> [Item] {
        var pages = ListPages<Item>(where: filter)
        var items: [Item] = []
        while let page = try pages.next(self) { items += page }
        return items
    }

    /// A whole list, in the order of the names' bytes. DSM sorts most lists only by ID.
    package func allByName<Item: Listed>(_ type: Item.Type, where filter: [(String, String)] = []) throws -> [Item] {
        try all(type, where: filter).sorted {
            ($0.listedName ?? "").utf8.lexicographicallyPrecedes(($1.listedName ?? "").utf8)
        }
    }
}
