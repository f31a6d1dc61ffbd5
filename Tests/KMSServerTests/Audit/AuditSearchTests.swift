import FortanixAPI
import FoundationEssentials
import GRDB
import KMSModel
import KMSStore
import KMSSupport
import TestTiers
import Testing

/// Queries of the audit log find what a look at each record finds, whatever the index has of the log.
@Suite("Searching the audit log")
struct AuditSearchTests {
    private static let accounts = ["account 1", "account 2"]
    private static let groups = ["group 1", "group 2", "group 3"]

    /// More than three blocks of the index and a part of one.
    private static let count = 3_500

    /// The time of a record. Clocks are set back at times.
    private static func seconds(of number: Int) -> Int64 { Int64(1_000_000 + number / 10 - (number > 2_000 ? 100 : 0)) }

    private static func records() -> [AuditRecord] {
        var chance = Chance(state: 7)
        return (1...count).map { number in
            // Some are rare, and some come in a row.
            let isRare = chance.next(300) == 0
            var record = AuditRecord(
                actionType: isRare ? "ADMINISTRATIVE" : "CRYPTOOPERATION", actorType: isRare ? "User" : "App",
                message: "\(number)", severity: chance.next(200) == 0 ? "WARNING" : "INFO",
                time: Timestamp(seconds: seconds(of: number)).rfc3339)
            record.acctID = accounts[number < 3_000 ? 0 : chance.next(2)]
            record.actorID = "actor \(chance.next(5))"
            record.objectID = chance.next(4) == 0 ? nil : "object \(number / 700)"
            record.groupIDs = groups.filter { _ in chance.next(3) == 0 }
            if number % 900 == 0 {
                record.acctID = nil
                record.actorType = "System"
                record.actorID = nil
            }
            return record
        }
    }

    /// The log alone, which has no index yet.
    private static func database(_ records: [AuditRecord]) throws -> DatabaseQueue {
        let queue = try DatabaseQueue()
        try Migrations.all.migrate(queue)
        try queue.write { db in
            for (index, record) in records.enumerated() {
                try db.execute(
                    sql: "INSERT INTO audit VALUES (?, ?, ?, ?, ?, ?, x'')",
                    arguments: [
                        index + 1, seconds(of: index + 1), record.actionType, record.actorID, record.objectID,
                        String(decoding: record.json, as: UTF8.self),
                    ])
            }
        }
        return queue
    }

    private static func found(_ filter: AuditStore.Filter, in db: Database) throws -> [Int64] {
        var found: [Int64] = []
        try AuditStore.forEach(filter, in: db) { hit in
            found.append(hit.sequence)
            return true
        }
        return found
    }

    /// What SQL says, record by record.
    private static func expected(_ filter: AuditStore.Filter, _ records: [AuditRecord]) -> [Int64] {
        let fitting = records.enumerated().reversed().filter { index, record in
            let sequence = Int64(index + 1)
            let time = seconds(of: index + 1)
            if time < Int64(filter.rangeFrom ?? 0) || time > Int64(filter.rangeTo ?? .max) { return false }
            if sequence >= filter.previous ?? .max || sequence <= filter.newerThan ?? 0 { return false }
            if let account = filter.account, let own = record.acctID, own != account { return false }
            if let type = filter.actorType, record.actorType.lowercased() != type.lowercased() { return false }
            if let groups = filter.groups, Set(groups).isDisjoint(with: record.groupIDs) { return false }
            let pairs: [(wanted: String?, own: String?)] = [
                (filter.actionType, record.actionType), (filter.actorID, record.actorID),
                (filter.objectID, record.objectID), (filter.severity, record.severity),
            ]
            return pairs.allSatisfy { $0.wanted == nil || $0.wanted == $0.own }
        }
        return fitting.dropFirst(filter.from).prefix(filter.size).map { Int64($0.offset + 1) }
    }

    private static func filters() -> [AuditStore.Filter] {
        var chance = Chance(state: 11)
        return (0..<400).map { _ in
            var filter = AuditStore.Filter()
            if chance.next(2) == 0 { filter.account = accounts[chance.next(2)] }
            if chance.next(4) == 0 {
                filter.actionType = ["ADMINISTRATIVE", "CRYPTOOPERATION", "AUTH"][chance.next(3)]
            }
            if chance.next(4) == 0 { filter.actorType = ["app", "USER", "System", "Plugin"][chance.next(4)] }
            if chance.next(4) == 0 { filter.actorID = "actor \(chance.next(6))" }
            if chance.next(4) == 0 { filter.objectID = "object \(chance.next(6))" }
            if chance.next(4) == 0 { filter.severity = ["INFO", "WARNING", "ERROR"][chance.next(3)] }
            if chance.next(4) == 0 {
                filter.groups = (0..<(1 + chance.next(20))).map { "group \($0 + chance.next(3))" }
            }
            if chance.next(4) == 0 { filter.rangeFrom = 1_000_000 + chance.next(400) }
            if chance.next(4) == 0 { filter.rangeTo = 1_000_000 + chance.next(400) }
            if chance.next(4) == 0 { filter.previous = Int64(chance.next(4_000)) }
            if chance.next(4) == 0 { filter.newerThan = Int64(chance.next(4_000)) }
            if chance.next(4) == 0 { filter.from = chance.next(1_500) }
            filter.size = [1, 10, 1_000, 100_000][chance.next(4)]
            return filter
        }
    }

    @Test("the same with no index, with one that is not finished, and with a whole one", .slow, arguments: [0, 2, 10])
    func everything(blocks: Int) throws { try compare(blocks: blocks, filters: 400) }

    @Test("a sample of those searches, in a log of which the index has a part")
    func sample() throws { try compare(blocks: 2, filters: 30) }

    private func compare(blocks: Int, filters count: Int) throws {
        let records = AuditSearchTests.records()
        let queue = try AuditSearchTests.database(records)
        try queue.write { db in
            let isWhole = try AuditIndex.extend(by: blocks, in: db)
            #expect(isWhole == (blocks == 10))
            #expect(try Int.fetchOne(db, sql: "SELECT count(*) FROM audit_block") == min(blocks, 3))
            var hits = 0
            for filter in AuditSearchTests.filters().prefix(count) {
                let expected = AuditSearchTests.expected(filter, records)
                let found = try AuditSearchTests.found(filter, in: db)
                #expect(found == expected, "\(filter)")
                hits += expected.count
            }
            #expect(hits > (count < 400 ? 1_000 : 50_000))
        }
    }

    private struct Totals: Decodable {
        struct Item: Decodable {
            var objectId, actorId: String?
            var count, failed: Int
        }

        var items: [Item]
    }

    @Test("totals count the records that a search finds", .slow, arguments: [0, 2, 10])
    func totals(blocks: Int) throws {
        let records = AuditSearchTests.records()
        let decoder = JSONDecoder()
        decoder.keyDecodingStrategy = .convertFromSnakeCase
        try AuditSearchTests.database(records).write { db in
            try AuditIndex.extend(by: blocks, in: db)
            for var filter in AuditSearchTests.filters().prefix(80) {
                (filter.from, filter.size) = (0, .max)
                let matches = AuditSearchTests.expected(filter, records).map { records[Int($0) - 1] }
                let expected = Dictionary(grouping: matches) { [$0.objectID, $0.actorID] }
                    .mapValues { [$0.count, $0.count { $0.severity != "INFO" }] }
                let totals = try decoder.decode(Totals.self, from: JSONEncoder().encode(AuditTotals(filter, in: db)))
                let found = totals.items.map { ([$0.objectId, $0.actorId], [$0.count, $0.failed]) }
                #expect(Dictionary(uniqueKeysWithValues: found) == expected, "\(filter)")
            }
        }
    }

    @Test("records that have left the log are not found, and the index forgets them", .slow)
    func shortened() throws {
        let records = AuditSearchTests.records()
        let queue = try AuditSearchTests.database(records)
        try queue.write { db in
            try AuditIndex.extend(by: 10, in: db)
            try db.execute(sql: "DROP TRIGGER audit_no_delete; DELETE FROM audit WHERE sequence < 2500")
            for var filter in AuditSearchTests.filters() {
                let found = try AuditSearchTests.found(filter, in: db)
                filter.newerThan = max(filter.newerThan ?? 0, 2_499)
                #expect(found == AuditSearchTests.expected(filter, records), "\(filter)")
            }
            #expect(try AuditIndex.extend(by: 10, in: db))
            #expect(try Int64.fetchAll(db, sql: "SELECT number FROM audit_block") == [2])
            #expect(try Int.fetchOne(db, sql: "SELECT count(*) FROM audit_trait WHERE block < 2") == 0)
        }
    }

    @Test("new records get into the index with their transaction")
    func appended() async throws {
        try await TestKMS.run { kms in
            for _ in 0..<3 {
                try await kms.core.pool.write { db in
                    let events = (0..<900).map { AuditEvent(.cryptoOperation, "\($0)", by: PolicyTests.user) }
                    try kms.core.chain.append(events, in: db)
                }
            }
            let (blocks, found) = try await kms.core.pool.read { db in
                (try Int64.fetchAll(db, sql: "SELECT number FROM audit_block"), try findings(in: db, kms))
            }
            #expect(blocks == [0, 1])
            #expect(found == [])
            let lie = "DELETE FROM audit_trait WHERE block = 1 AND name = 'severity'"
            let noticed = try await kms.findings(after: lie)
            #expect(noticed.count == 1 && noticed[0].contains("records 1024 to 2047"), "\(noticed)")
        }
    }

    @Test("the index that is made while appending says what the records say, also after a rollback", .slow)
    func fromMemory() async throws {
        try await TestKMS.run { kms in
            let (blocks, count, found) = try await kms.core.pool.writeWithoutTransaction { db in
                var chance = Chance(state: 3)
                for round in 0..<60 {
                    let events = (0..<20).flatMap { _ in
                        var event = AuditEvent(.authentication, "any", by: PolicyTests.user)
                        if chance.next(9) == 0 { event = AuditEvent(system: "any") }
                        event.severity = chance.next(3) == 0 ? .warning : .info
                        event.objectID = [nil, "", "a", "\u{E9}", "e\u{301}", "\"\n"][chance.next(6)]
                        event.groupIDs = AuditSearchTests.groups.filter { _ in chance.next(3) == 0 }
                        return Array(repeating: event, count: 1 + chance.next(round == 30 ? 400 : 10))
                    }
                    try db.inTransaction {
                        try kms.core.chain.append(events, in: db)
                        return round % 25 == 24 ? .rollback : .commit
                    }
                }
                return (
                    try Int64.fetchAll(db, sql: "SELECT number FROM audit_block"),
                    try AuditStore.head(in: db)?.count ?? 0, try findings(in: db, kms)
                )
            }
            #expect(blocks.count > 7 && blocks == Array(0..<(count + 1) / 1_024))
            #expect(found == [])
        }
    }

    @Test("a NUL in an id gives the same index from memory as from the records", .slow)
    func nul() async throws {
        try await TestKMS.run { kms in
            let values = try await kms.core.pool.write { db in
                try kms.core.chain.append(
                    Array(
                        repeating: AuditEvent(system: "any").about(.securityObject, "a\0b", named: nil), count: 2_100),
                    in: db)
                return try String.fetchAll(
                    db, sql: "SELECT hex(value) FROM audit_trait WHERE name = 'object' AND length(value) < 9")
            }
            #expect(values == ["61", "61"])
        }
    }

    /// It has no end.
    private static let endless =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n"

    @Test("while more searches run than there are connections for them, all else answers", .slow)
    func busy() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web").authorization
            let ended = Locked(0)
            try await withThrowingTaskGroup(of: Void.self) { group in
                for _ in 0..<32 {
                    group.addTask {
                        _ = try? await kms.core.logs.read { db in
                            try Int.fetchOne(db, sql: AuditSearchTests.endless)
                        }
                        ended.withLock { $0 += 1 }
                    }
                }
                for (path, status) in [
                    ("/sys/v1/health", 204), ("/sys/v1/health/ready", 204), ("/crypto/v1/keys", 200),
                    ("/sys/v1/groups", 200),
                ] {
                    let answer = try await kms.ask(.get, path, as: status == 204 ? nil : app)
                    #expect(answer.status == status, "\(path): \(answer.text)")
                }
                #expect(ended.withLock { $0 } == 0)
                group.cancelAll()
            }
            #expect(ended.withLock { $0 } == 32)
            let answer = try await kms.core.logs.read { db in try Int.fetchOne(db, sql: "SELECT 7") }
            #expect(answer == 7)
        }
    }

    @Test("a search that takes too long ends with a sentence, and leaves its connection to others")
    func limit() async throws {
        try await TestKMS.run { kms in
            var impatient = kms.core.logs
            impatient.limit = .milliseconds(50)
            for _ in 0..<4 {
                let error = await #expect(throws: KMSError.self) {
                    try await impatient.read { db in
                        try Int.fetchOne(db, sql: AuditSearchTests.endless)
                    }
                }
                #expect(error?.status == .serviceUnavailable && error?.message.contains("range_from") == true)
            }
            let answer = try await kms.core.logs.read { db in try Int.fetchOne(db, sql: "SELECT 7") }
            #expect(answer == 7)
        }
    }
}

/// The same numbers each time.
struct Chance {
    var state: UInt64

    mutating func next(_ limit: Int) -> Int {
        state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
        return Int((state >> 33) % UInt64(limit))
    }
}
