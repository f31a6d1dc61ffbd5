// SPDX-License-Identifier: Apache-2.0
package import GRDB

/// The numbers of audit records that match a filter, by object and actor. They are counted in the index.
package struct AuditTotals: Encodable, Sendable {
    private struct Pair: Hashable {
        var object: String?
        var actor: String?
    }

    private struct Item: Encodable, Sendable {
        var object: String?
        var actor: String?
        var count: Int = 0
        var failed: Int = 0

        enum CodingKeys: String, CodingKey {
            case object = "object_id"
            case actor = "actor_id"
            case count, failed
        }
    }

    /// The pairs with the most records, up to the filter's `size`.
    private let items: [Item]
    /// The numbers of all pairs and of all records.
    private let pairs: Int
    private let count: Int

    package init(_ filter: AuditStore.Filter, in db: Database) throws {
        var totals: [Pair: Item] = [:]
        try Self.forEachBlock(filter, in: db) { block, places in Self.add(places, of: block, to: &totals) }
        try ManagementSearch(filter, in: db)?.forEachTotal { object, actor, count, failed in
            let item: Item = Item(object: object, actor: actor)
            totals[Pair(object: object, actor: actor), default: item].count += count
            totals[Pair(object: object, actor: actor), default: item].failed += failed
        }
        let sorted = totals.values.sorted {
            ($1.count, $0.object ?? "", $0.actor ?? "") < ($0.count, $1.object ?? "", $1.actor ?? "")
        }
        items = Array(sorted.prefix(filter.size))
        pairs = sorted.count
        count = sorted.reduce(0) { $0 + $1.count }
    }

    private static func forEachBlock(
        _ filter: AuditStore.Filter, in db: Database, _ body: (AuditBlock, AuditPlaces) -> Void
    ) throws {
        guard let times = filter.times, let log = try AuditIndex.range(in: db),
            let sequences = filter.sequences(of: log)
        else { return }
        let (first, last) = (AuditBlock.number(of: sequences.lowerBound), AuditBlock.number(of: sequences.upperBound))
        let indexed = try AuditIndex.last(in: db)
        let numbers = try Int64.fetchAll(
            db, sql: "SELECT number FROM audit_block WHERE number BETWEEN ? AND ? AND oldest <= ? AND newest >= ?",
            arguments: [first, last, times.upperBound, times.lowerBound])
        for number in numbers + stride(from: max(first, indexed + 1), through: last, by: 1) {
            let block = try number <= indexed ? AuditBlock(stored: number, in: db) : AuditBlock(number, in: db)
            let part = sequences.clamped(to: AuditBlock.sequences(of: number))
            var places = AuditPlaces(AuditBlock.place(of: part.lowerBound)...AuditBlock.place(of: part.upperBound))
            if block.times?.clamped(to: times) != block.times {
                places = try Int64.fetchAll(
                    db, sql: "SELECT sequence FROM audit WHERE sequence BETWEEN ? AND ? AND time BETWEEN ? AND ?",
                    arguments: [part.lowerBound, part.upperBound, times.lowerBound, times.upperBound]
                ).reduce(into: AuditPlaces()) { $0.insert(AuditBlock.place(of: $1)) }
            }
            body(block, filter.matches(among: places, in: block))
        }
    }

    private static func add(_ places: AuditPlaces, of block: AuditBlock, to totals: inout [Pair: Item]) {
        let succeeded = block.places[.init(trait: .severity, value: AuditEvent.Severity.info.rawValue)] ?? AuditPlaces()
        let actors = block.split(places, by: .actor)
        for (object, ofObject) in block.split(places, by: .object) {
            for (actor, ofActor) in actors {
                let both = ofObject & ofActor
                guard both != AuditPlaces() else { continue }
                let pair = Pair(object: object, actor: actor)
                var item = totals[pair] ?? Item(object: object, actor: actor)
                item.count += both.total
                item.failed += (both - succeeded).total
                totals[pair] = item
            }
        }
    }
}

extension AuditBlock {
    /// Groups records by their value of a trait, which is nil for those that lack it.
    fileprivate func split(_ wanted: AuditPlaces, by trait: AuditTrait) -> [(String?, AuditPlaces)] {
        var groups: [(String?, AuditPlaces)] = []
        var rest = wanted
        for (key, found) in places where key.trait == trait && found & wanted != AuditPlaces() {
            groups.append((key.value, found & wanted))
            rest = rest - found
        }
        return groups + [(nil, rest)]
    }
}
