internal import GRDB
internal import Hummingbird
internal import KMSStore
internal import KMSSupport

/// The lists of /sys/v1 (groups, apps, users, plugins): order, page and the form of the answer.
///
/// The answer is a bare array, unless the query has `continuation_token`, be it empty: then `{items, metadata}`, and
/// the metadata holds the token of the next page if there is one.
struct Listing {
    /// What the order of a list depends on.
    struct Entry: Sendable {
        var id: String
        var name: String
    }

    /// As the API has it for these lists.
    private static var longestPage: Int { 1001 }

    private let limit: Int
    private let offset: Int
    private let range: ListRange
    private let isPaged: Bool

    private struct Metadata: Encodable {
        var totalCount: Int
        var continuationToken: String?

        enum CodingKeys: String, CodingKey {
            case totalCount = "total_count"
            case continuationToken = "continuation_token"
        }
    }

    /// - Parameters:
    ///   - names: of the orders by id and by name in `sort`, for example `group_id` and `name`. The latter is also the
    ///     parameter that asks for one name.
    ///   - nameAlias: DSM's word for the order by name, where it differs.
    ///   - hasLastUse: whether the list can be sorted by `lastused_at`.
    /// - Throws: 400 for an unknown order and for a token that is none.
    init(_ query: Query, names: (id: String, name: String), nameAlias: String? = nil, hasLastUse: Bool = false)
        throws(KMSError)
    {
        (limit, offset) = try query.page(longest: Listing.longestPage)
        isPaged = query.items.contains { $0.name == "continuation_token" }
        let order = (query.text("sort") ?? query.text("sort_by") ?? names.name).lowercased().split(separator: ":")
        let orders: [String] = [names.id, names.name] + (hasLastUse ? ["lastused_at"] : [])
        let known = orders.joined(separator: " or ") + ", with :asc or :desc"
        guard let first = order.first, orders.contains(String(first)) || String(first) == nameAlias, order.count <= 2,
            ["asc", "desc"].contains(order.dropFirst().first ?? "asc")
        else { throw .badRequest("Query parameter \"sort\" must be \(known)") }
        var range = ListRange()
        range.isByID = first == names.id
        range.isDescending = order.dropFirst().first == "desc"
        range.name = query.text(names.name)
        range.start = try query.text("continuation_token").map(Listing.start) ?? query.text("start")
        range.isByLastUse = first == "lastused_at"
        guard !range.isByLastUse || range.start == nil else {
            throw .badRequest("With sort=lastused_at, use the query parameter \"offset\" to get the next page")
        }
        self.range = range
    }

    // MARK: Tokens

    /// Sort key and id of the last item of a page.
    private func token(after last: Entry) -> String {
        Base64URL.text(Array("\(range.isByID ? last.id : last.name)\0\(last.id)".utf8))
    }

    private static func start(_ token: String) throws(KMSError) -> String {
        let parts = Base64URL.decode(token).map {
            String(decoding: $0, as: UTF8.self).split(separator: "\0", omittingEmptySubsequences: false)
        }
        guard let parts, parts.count == 2 else {
            throw .badRequest("Query parameter \"continuation_token\" must come from an earlier response")
        }
        return String(parts[0])
    }

    // MARK: Answers

    /// Of the records only what the order depends on is held; those of the page are read again when it is sent.
    ///
    /// - Parameters:
    ///   - entries: calls its last argument for everything in the range that the caller sees and that fits the query,
    ///     until that answers false.
    ///   - item: the record of an id; nil when the caller does not see it any more.
    func answer(
        _ pool: DatabasePool,
        _ entries: @escaping @Sendable (ListRange, Database, (Entry) -> Bool) throws -> Void,
        item: @escaping @Sendable (String, Database) throws -> (some Encodable & SendableMetatype)?
    ) async throws -> Response {
        let (page, isLast, total) = try await pool.read { db in
            var page: [Entry] = []
            var skipped = 0
            var isLast = true
            try entries(range, db) { entry in
                if skipped < offset {
                    skipped += 1
                } else if page.count < limit {
                    page.append(entry)
                } else {
                    isLast = false
                }
                return isLast
            }
            return (page, isLast, isPaged ? try count(entries, db) : 0)
        }
        var frame = ListFrame.array
        if isPaged {
            let next: String? = isLast || range.isByLastUse ? nil : page.last.map { token(after: $0) }
            frame = try .page(Metadata(totalCount: total, continuationToken: next))
        }
        return try await .list(of: page.map(\.id), in: frame, pool, item)
    }

    /// Of all pages.
    private func count(
        _ entries: (ListRange, Database, (Entry) -> Bool) throws -> Void, _ db: Database
    ) throws -> Int {
        var all = range
        all.start = nil
        var total = 0
        try entries(all, db) { _ in
            total += 1
            return true
        }
        return total
    }
}
