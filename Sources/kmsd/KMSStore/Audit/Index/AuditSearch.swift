internal import FoundationEssentials
package import GRDB

extension AuditStore {
    package struct Filter: Sendable {
        package var size = ListRange.longestPage
        package var from = 0
        /// Seconds since the epoch, inclusive.
        package var rangeFrom: Int?
        package var rangeTo: Int?
        /// Only records of this account, and those of the machine's operator.
        package var account: String?
        package var actionType: String?
        package var actorType: String?
        package var actorID: String?
        package var objectID: String?
        package var severity: String?
        /// Only records after this one in the listing's order, which is newest first.
        package var previous: Int64?
        /// Only records that are newer than this one.
        package var newerThan: Int64?
        /// Only records that touch one of these groups; nil: all.
        package var groups: [String]?
        package var includesRoutine: Bool = true

        package init() {}

        /// What is left of the page when `count` records have been shown, of which `last` was the last one.
        package func after(_ last: Hit, count: Int) -> Filter? {
            guard count < size else { return nil }
            var rest = self
            rest.previous = last.sequence
            rest.size -= count
            rest.from = 0
            return rest
        }

        fileprivate var wanted: [Wanted] {
            let traits: [(AuditTrait, [String]?)] = [
                (.object, objectID.map { [$0] }), (.actor, actorID.map { [$0] }), (.group, groups),
                (.severity, severity.map { [$0] }), (.action, actionType.map { [$0] }),
                (.actorType, actorType.map { [$0.lowercased()] }),
                (.account, account.map { [$0, AuditEvent.systemActor] }),
                (.kind, includesRoutine ? nil : [AuditKind.management.rawValue]),
            ]
            return traits.compactMap { trait, values in values.map { Wanted(trait, $0) } }
        }

        /// The records among `places` that have all wanted traits.
        func matches(among places: AuditPlaces, in block: AuditBlock) -> AuditPlaces {
            wanted.reduce(places) { $0 & $1.places(in: block) }
        }

        /// nil: no time is wanted.
        var times: ClosedRange<Int64>? {
            let (first, last) = (Int64(rangeFrom ?? .min), Int64(rangeTo ?? .max))
            return first <= last ? first...last : nil
        }

        /// nil: no record is wanted.
        func sequences(of log: ClosedRange<Int64>) -> ClosedRange<Int64>? {
            var (first, last) = (log.lowerBound, log.upperBound)
            if let newerThan {
                guard newerThan < last else { return nil }
                first = max(first, newerThan + 1)
            }
            if let previous {
                guard previous > first else { return nil }
                last = min(last, previous - 1)
            }
            return first <= last ? first...last : nil
        }
    }

    /// A record as queries find it.
    package struct Hit: Sendable {
        package var sequence: Int64
        package var json: String
    }

    /// A page of the log, newest first, one record at a time.
    ///
    /// - Parameter body: answers whether it wants another one.
    package static func forEach(_ filter: Filter, in db: Database, _ body: (Hit) throws -> Bool) throws {
        guard filter.size > 0, let times = filter.times else { return }
        var rest: Filter = filter
        if let log = try AuditIndex.range(in: db), let sequences = filter.sequences(of: log) {
            var search = AuditSearch(
                db: db, wanted: filter.wanted, times: times, sequences: sequences, skipped: filter.from,
                left: filter.size)
            guard try search.run(body) else { return }
            rest.from = search.skipped
            rest.size = search.left
        }
        try ManagementSearch(rest, in: db)?.forEach(body)
    }
}

/// One of these values of a trait.
private struct Wanted {
    let trait: AuditTrait
    let values: [String]

    init(_ trait: AuditTrait, _ values: [String]) {
        self.trait = trait
        self.values = values
    }

    /// Few values are joined to their blocks, one by one, which takes half the time. Many, as a user of many groups has,
    /// are compared with the few that a block has.
    var isJoined: Bool { values.count <= 2 }

    /// Of `audit_trait`, where the values are not joined.
    static let condition = "name = ? AND +value IN (SELECT value FROM json_each(?))"

    var arguments: StatementArguments {
        get throws { [trait.rawValue, try StoredJSON.text(values)] }
    }

    func places(in block: AuditBlock) -> AuditPlaces {
        values.reduce(AuditPlaces()) { found, value in
            block.places[.init(trait: trait, value: value)].map { found | $0 } ?? found
        }
    }
}

/// Walks over the log from its end, from block to block that has all that is wanted.
private struct AuditSearch {
    let db: Database
    let wanted: [Wanted]
    let times: ClosedRange<Int64>
    let sequences: ClosedRange<Int64>
    /// So many records that fit are left out.
    var skipped: Int
    /// So many more are shown.
    var left: Int

    /// - Returns: whether more is wanted.
    mutating func run(_ body: (AuditStore.Hit) throws -> Bool) throws -> Bool {
        let first = AuditBlock.number(of: sequences.lowerBound)
        let last = AuditBlock.number(of: sequences.upperBound)
        let indexed = try AuditIndex.last(in: db)
        // The end of the log, and all of it while a new version makes the index.
        for number in stride(from: last, to: max(indexed, first - 1), by: -1) {
            let block = try AuditBlock(number, in: db)
            guard let span = block.times else { continue }
            let places = wanted.map { $0.places(in: block) }
            guard try show(number, span, places, body) else { return false }
        }
        guard indexed >= first else { return true }
        let blocks = try blocks(first...min(indexed, last))
        while let row = try blocks.next() {
            let (number, oldest, newest): (Int64, Int64, Int64) = (row[0], row[1], row[2])
            var column = 3
            let places = try wanted.map { one in
                guard one.isJoined else { return try stored(one, in: number) }
                defer { column += one.values.count }
                return try Self.union((column..<column + one.values.count).compactMap { row[$0] as Data? })
            }
            guard try show(number, oldest...newest, places, body) else { return false }
        }
        return true
    }

    /// The blocks that have something of all that is wanted, the newest first, with the places of what is joined.
    private func blocks(_ numbers: ClosedRange<Int64>) throws -> RowCursor {
        var columns = "number, oldest, newest"
        var joins = ""
        var joined: StatementArguments = []
        var condition = "number BETWEEN ? AND ? AND oldest <= ? AND newest >= ? AND oldest <= newest"
        var arguments: StatementArguments = [
            numbers.lowerBound, numbers.upperBound, times.upperBound, times.lowerBound,
        ]
        for (place, one) in wanted.enumerated() {
            if one.isJoined {
                let tables = one.values.indices.map { "of_\(place)_\($0)" }
                for (table, value) in zip(tables, one.values) {
                    columns += ", \(table).places"
                    joins +=
                        " LEFT JOIN audit_trait AS \(table)"
                        + " ON \(table).block = number AND \(table).name = ? AND \(table).value = ?"
                    joined += [one.trait.rawValue, value]
                }
                condition += " AND (\(tables.map { "\($0).places IS NOT NULL" }.joined(separator: " OR ")))"
            } else {
                condition += " AND EXISTS (SELECT 1 FROM audit_trait WHERE block = number AND \(Wanted.condition))"
                arguments += try one.arguments
            }
        }
        return try Row.fetchCursor(
            db, sql: "SELECT \(columns) FROM audit_block\(joins) WHERE \(condition) ORDER BY number DESC",
            arguments: joined + arguments)
    }

    private func stored(_ wanted: Wanted, in block: Int64) throws -> AuditPlaces {
        let statement = try db.cachedStatement(
            sql: "SELECT places FROM audit_trait WHERE block = ? AND \(Wanted.condition)")
        return try Self.union(Data.fetchAll(statement, arguments: [block] + wanted.arguments))
    }

    private static func union(_ stored: [Data]) throws -> AuditPlaces {
        try stored.reduce(AuditPlaces()) { found, bytes in
            guard let places = AuditPlaces(bytes: Array(bytes)) else {
                throw DatabaseError(resultCode: .SQLITE_CORRUPT, message: "the index of the audit log is damaged")
            }
            return found | places
        }
    }

    /// Shows what is at all the places.
    ///
    /// - Parameter span: from the oldest to the newest record of the block.
    /// - Returns: whether more is wanted.
    private mutating func show(
        _ number: Int64, _ span: ClosedRange<Int64>, _ places: [AuditPlaces], _ body: (AuditStore.Hit) throws -> Bool
    ) throws -> Bool {
        let own = AuditBlock.sequences(of: number)
        let part = sequences.clamped(to: own)
        let range = Int(part.lowerBound - own.lowerBound)...Int(part.upperBound - own.lowerBound)
        var rest = places.reduce(AuditPlaces(range)) { $0 & $1 }
        // Whether a record is of the wanted time is known without looking at it only where all of the block are.
        if times.lowerBound <= span.lowerBound, span.upperBound <= times.upperBound {
            let total = rest.total
            guard total > skipped else {
                skipped -= total
                return true
            }
            while skipped > 0, rest.popLast() != nil { skipped -= 1 }
        }
        while let place = rest.popLast() {
            guard let hit = try record(own.lowerBound + Int64(place)) else { continue }
            guard skipped == 0 else {
                skipped -= 1
                continue
            }
            left -= 1
            guard try body(hit), left > 0 else { return false }
        }
        return true
    }

    /// nil: it is of another time.
    private func record(_ sequence: Int64) throws -> AuditStore.Hit? {
        // `json` fails for a record that is none.
        let statement = try db.cachedStatement(
            sql: "SELECT json(record) FROM audit WHERE sequence = ? AND time BETWEEN ? AND ?")
        return try String.fetchOne(statement, arguments: [sequence, times.lowerBound, times.upperBound])
            .map { AuditStore.Hit(sequence: sequence, json: $0) }
    }
}
