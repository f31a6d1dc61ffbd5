internal import FoundationEssentials
package import GRDB

/// By what records of the audit log are looked for. The first ones are usually the rarest, which decide soonest.
enum AuditTrait: String {
    case object, actor, group, severity, action
    case actorType = "actor type"
    /// The account's id; `System` for what the operator of the machine did.
    case account
    /// Only management records have it.
    case kind
}

/// As many records of the audit log as have places, one after the other: where among them those with each trait are.
package struct AuditBlock: Equatable {
    struct Key: Hashable {
        var trait: AuditTrait
        var value: String
    }

    let number: Int64
    /// Seconds since the epoch; nil: there are no records.
    private(set) var times: ClosedRange<Int64>?
    private(set) var places: [Key: AuditPlaces] = [:]

    /// The block that a record belongs to.
    static func number(of sequence: Int64) -> Int64 { sequence >> 10 }

    package static func sequences(of number: Int64) -> ClosedRange<Int64> { number << 10...number << 10 | 1_023 }

    /// Where a record is in its block.
    static func place(of sequence: Int64) -> Int { Int(sequence & 1_023) }

    init(empty number: Int64) { self.number = number }

    /// Reads the records themselves. A damaged one is left out, because an error here would stop every append.
    package init(_ number: Int64, in db: Database) throws {
        self.number = number
        let range = AuditBlock.sequences(of: number)
        let statement = try db.cachedStatement(
            sql: """
                SELECT sequence, time, object_id, actor_id, action_type, json_extract(record, '$.severity'),
                    json_extract(record, '$.actor_type'), json_extract(record, '$.acct_id'),
                    json_extract(record, '$.group_ids'), json_extract(record, '$.message') || ''
                FROM audit WHERE sequence BETWEEN ? AND ? AND json_valid(record)
                """)
        let rows = try Row.fetchCursor(statement, arguments: [range.lowerBound, range.upperBound])
        var lists: [String: [String]] = [:]
        while let row = try rows.next() {
            var traits = AuditTraits(
                object: row[2], actor: row[3], action: row[4], severity: row[5], actorType: row[6], account: row[7])
            traits.kind = AuditKind(message: row[9] ?? "", hasObject: traits.object != nil)
            if let text: String = row[8] {
                traits.groups = lists[text] ?? (try? StoredJSON.value([String].self, text)) ?? []
                lists[text] = traits.groups
            }
            let place = AuditBlock.place(of: row[0])
            add(traits, at: place...place, time: row[1])
        }
    }

    /// Adds records that are alike and follow each other.
    mutating func add(_ traits: AuditTraits, at range: ClosedRange<Int>, time: Int64) {
        times = min(times?.lowerBound ?? time, time)...max(times?.upperBound ?? time, time)
        add(range, .object, traits.object)
        add(range, .actor, traits.actor)
        add(range, .action, traits.action)
        add(range, .severity, traits.severity)
        add(range, .actorType, traits.actorType?.lowercased())
        add(range, .account, traits.account ?? traits.actorType)
        for group in traits.groups { add(range, .group, group) }
        if traits.kind == .management { add(range, .kind, traits.kind.rawValue) }
    }

    private mutating func add(_ range: ClosedRange<Int>, _ trait: AuditTrait, _ value: String?) {
        guard var value else { return }
        // A text that is read from SQLite ends at a NUL. One that comes from memory must give the same entry.
        if value.withUTF8({ $0.contains(0) }) { value = value.withCString { String(cString: $0) } }
        places[Key(trait: trait, value: value), default: AuditPlaces()].insert(range)
    }

    // MARK: Stored

    func insert(in db: Database) throws {
        try DirectStatement("INSERT INTO audit_block (number, oldest, newest) VALUES (?, ?, ?)", in: db)
            .run(.integer(number), .integer(times?.lowerBound ?? 0), .integer(times?.upperBound ?? 0))
        let insert = try DirectStatement(
            "INSERT INTO audit_trait (block, name, value, places) VALUES (?, ?, ?, ?)", in: db)
        for (key, places) in places {
            try insert.run(
                .integer(number), .text(key.trait.rawValue), .text(key.value), .blob(places.bytes))
        }
    }

    /// What the index has of it.
    package init(stored number: Int64, in db: Database) throws {
        self.number = number
        if let row = try Row.fetchOne(
            db, sql: "SELECT oldest, newest FROM audit_block WHERE number = ? AND oldest <= newest", arguments: [number]
        ) {
            times = row[0]...row[1]
        }
        let rows = try Row.fetchCursor(
            db, sql: "SELECT name, value, places FROM audit_trait WHERE block = ?", arguments: [number])
        while let row = try rows.next() {
            guard let trait = AuditTrait(rawValue: row[0]) else { continue }
            places[Key(trait: trait, value: row[1])] = AuditPlaces(bytes: Array(row[2] as Data))
        }
    }
}
