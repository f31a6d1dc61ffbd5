// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import GRDB
import KMSModel
import KMSStore
import TestTiers
import Testing

@Suite("Management records")
struct ManagementRecordTests {
    /// Records of both kinds, with every trait that a search knows.
    private static func fill(_ kms: TestKMS, count: Int) async throws {
        var chance = Chance(state: 3)
        let events = (0..<count).map { number in
            let isRoutine = chance.next(3) > 0
            var event = AuditEvent(system: isRoutine ? #"App "a" signed with "k" (EC)"# : "change \(number)")
            event.actorType = ["App", "User", "System"][chance.next(3)]
            event.acctID = event.actorType == "System" ? nil : "account \(chance.next(2))"
            event.actorID = "actor \(chance.next(3))"
            event.objectID = "object \(chance.next(3))"
            event.groupIDs = ["group 0", "group 1"].filter { _ in chance.next(2) == 0 }
            event.severity = chance.next(20) == 0 ? .warning : .info
            event.actionType = chance.next(2) == 0 ? .authentication : .administrative
            return event
        }
        try kms.core.audit.note(events)
        try await kms.core.audit.settle()
    }

    @discardableResult
    private static func archive(_ kms: TestKMS, through last: Int64, copiesFirst: Bool = true) throws -> AuditArchiver {
        let archiver = AuditArchiver(
            database: kms.core.pool, chain: kms.core.chain, folder: ArchiveFolder(of: kms.directory))
        try archiver.folder.make()
        _ = try archiver.archive(through: last, copiesFirst: copiesFirst)
        try archiver.removeArchived()
        return archiver
    }

    private static func found(_ filter: AuditStore.Filter, _ kms: TestKMS) throws -> [String] {
        try kms.core.pool.read { db in
            var found: [String] = []
            try AuditStore.forEach(filter, in: db) { hit in
                found.append("\(hit.sequence) \(hit.json)")
                return true
            }
            let encoder = JSONEncoder()
            encoder.outputFormatting = .sortedKeys
            return found + [String(decoding: try encoder.encode(AuditTotals(filter, in: db)), as: UTF8.self)]
        }
    }

    private static func copies(_ kms: TestKMS) throws -> [Int64] {
        try kms.core.pool.read { db in try Int64.fetchAll(db, sql: "SELECT sequence FROM audit_management") }
    }

    @Test("searches and totals are the same after the records have left the table", .slow, arguments: [true, false])
    func search(copiesFirst: Bool) async throws {
        try await TestKMS.run { kms in
            try await Self.fill(kms, count: 4_000)
            var chance = Chance(state: 5)
            let filters = (0..<120).map { _ in
                var filter = AuditStore.Filter()
                filter.includesRoutine = false
                if chance.next(2) == 0 { filter.account = "account \(chance.next(2))" }
                if chance.next(4) == 0 { filter.actionType = "AUTH" }
                if chance.next(4) == 0 { filter.actorType = ["app", "USER"][chance.next(2)] }
                if chance.next(4) == 0 { filter.actorID = "actor \(chance.next(4))" }
                if chance.next(4) == 0 { filter.objectID = "object \(chance.next(4))" }
                if chance.next(8) == 0 { filter.severity = "WARNING" }
                if chance.next(4) == 0 { filter.groups = ["group \(chance.next(3))", "group 1"] }
                if chance.next(8) == 0 { filter.rangeFrom = Int(Timestamp.now.seconds) + [-999, 999][chance.next(2)] }
                if chance.next(4) == 0 { filter.previous = Int64(chance.next(4_000)) }
                if chance.next(4) == 0 { filter.newerThan = Int64(chance.next(4_000)) }
                if chance.next(3) == 0 { filter.from = chance.next(400) }
                filter.size = [1, 10, 1_000][chance.next(3)]
                return filter
            }
            let before = try filters.map { try Self.found($0, kms) }
            try Self.archive(kms, through: 250, copiesFirst: copiesFirst)
            let archiver = try Self.archive(kms, through: 3_700, copiesFirst: copiesFirst)
            while try archiver.copyManagementRecords() {}
            for (filter, expected) in zip(filters, before) { #expect(try Self.found(filter, kms) == expected) }
            #expect(before.joined().count > 3_000)
            #expect(try Self.copies(kms).count > 1_000)
            #expect(try await kms.findings(after: "SELECT 1") == [])
        }
    }

    private static let changes: [String] = [
        "DELETE FROM audit_management WHERE sequence = 1", "DELETE FROM audit_management",
        "DELETE FROM audit_management WHERE sequence = (SELECT max(sequence) FROM audit_management)",
        "DELETE FROM audit_management WHERE sequence = (SELECT sequence FROM audit_management LIMIT 1 OFFSET 5)",
        "UPDATE audit_management SET record = replace(record, 'created', 'deleted')",
        "UPDATE audit_management SET sequence = 0 WHERE sequence = 1",
        "UPDATE audit_management SET object_id = 'other' WHERE sequence = 1",
        "DELETE FROM audit_management; UPDATE audit_link SET copied = 0, last_copy = 0, last_copy_chain = x''",
    ]

    @Test("verify finds a changed copy")
    func tampering() async throws {
        try await TestKMS.run { kms in
            try await Self.fill(kms, count: 100)
            try Self.archive(kms, through: 90)
            #expect(try await kms.findings(after: "SELECT 1") == [])
            for statement in Self.changes {
                #expect(try await kms.findings(after: statement) != [], "\(statement)")
            }
        }
    }

    @Test("a record that was changed in the table is not sealed as a copy, and the gap is recorded")
    func laundering() async throws {
        try await TestKMS.run { kms in
            try await Self.fill(kms, count: 400)
            try await kms.core.pool.write { db in
                try db.execute(
                    sql: """
                        DROP TRIGGER audit_no_update;
                        UPDATE audit SET record = json_set(record, '$.message', 'forged') WHERE sequence = 150
                        """)
            }
            try Self.archive(kms, through: 400)
            let copies = try Self.copies(kms)
            #expect(Set(copies.map { ($0 - 1) / 100 }) == [0, 2, 3])
            var errors = AuditStore.Filter()
            errors.severity = "ERROR"
            errors.includesRoutine = false
            #expect(try Self.found(errors, kms)[0].contains("audit records 101 to 200 cannot be searched"))
        }
    }

    @Test("one actor's refusals are copied up to a daily limit")
    func refusals() async throws {
        try await TestKMS.run { kms in
            var event = AuditEvent(system: #"App "a" was refused POST /crypto/v1/keys/export: no"#)
            event.severity = .warning
            for (actor, last) in [("a", 80), ("a", 160), ("b", 240)] {
                event.actorID = actor
                try kms.core.audit.note(Array(repeating: event, count: 80))
                try await kms.core.audit.settle()
                try Self.archive(kms, through: Int64(last + 10))
            }
            #expect(try Self.copies(kms).count == 1 + 100 + 80)
        }
    }

    @Test("copies expire by their own limit, unless one was changed")
    func expiry() async throws {
        try await TestKMS.run { kms in
            try await Self.fill(kms, count: 100)
            let archiver = try Self.archive(kms, through: 90)
            let copies = try Self.copies(kms)
            func expire(in days: Int64) throws {
                let now = Timestamp(seconds: Timestamp.now.seconds + days * 86_400)
                try archiver.expireManagementRecords(after: 3_653, at: now)
            }
            try expire(in: 3_653)
            #expect(try Self.copies(kms) == copies)
            func shift(_ seconds: Int) async throws {
                try await kms.core.pool.write { db in
                    let name = "audit_management_no_update"
                    let trigger = try String.fetchOne(db, sql: "SELECT sql FROM sqlite_master WHERE name = '\(name)'")
                    try db.execute(sql: "DROP TRIGGER \(name); UPDATE audit_management SET time = time + \(seconds)")
                    try db.execute(sql: try #require(trigger))
                }
            }
            try await shift(-999_999_999)
            #expect(throws: StartError.self) { try expire(in: 0) }
            try await shift(999_999_999)
            try expire(in: 3_655)
            #expect(try Self.copies(kms) == [])
            try Self.archive(kms, through: 200)
            #expect(try Self.copies(kms) != [])
            #expect(try await kms.findings(after: "SELECT 1") == [])
        }
    }
}
