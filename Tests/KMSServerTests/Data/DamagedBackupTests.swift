// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import GRDB
import KMSFleet
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("Damaged data and backups")
struct DamagedBackupTests {
    /// Two apps with a key each in an intact backup, and a third key, which the second app has made since.
    private struct Stage {
        let directory: DataDirectory
        let victim: TestKMS.TestApp
        let victimKey: String
        let other: TestKMS.TestApp
        let otherKeys: [String]
        let intact: String

        func damage(_ sql: String) throws {
            try directory.damage(
                sql.replacing("KID", with: "'\(victimKey)'").replacing("APP", with: "'\(victim.id)'")
                    .replacing("GROUP", with: "'\(victim.group)'"))
        }

        func expectOthersSign(andVictim: Bool) async throws {
            try await TestKMS.run(on: directory) { kms throws in
                for kid in otherKeys { #expect(try await kms.signs(kid, as: other)) }
                #expect(try await kms.signs(victimKey, as: victim) == andVictim)
            }
            #expect(try directory.backUp().verdict?.grade == .intact)
        }
    }

    private static func run(_ body: (Stage) async throws -> Void) async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        var stage: Stage?
        try await TestKMS.run(on: directory) { kms in
            let (victim, other) = (try await kms.app("victim"), try await kms.app("other"))
            let keys = [try await kms.signingKey("victim", victim), try await kms.signingKey("older", other)]
            let intact = try directory.backUp().file
            let newer = try await kms.signingKey("newer", other)
            stage = Stage(
                directory: directory, victim: victim, victimKey: keys[0], other: other, otherKeys: [keys[1], newer],
                intact: intact)
        }
        try await body(#require(stage))
    }

    @Test(
        "a damaged audit record is reported, costs no key, and keeps the last intact backup",
        arguments: [
            "UPDATE audit SET record = replace(record, 'victim', 'victin')",
            "UPDATE audit SET record = 'z' || substr(record, 2) WHERE sequence = 2",
            "UPDATE audit SET chain = zeroblob(32) WHERE sequence = (SELECT count FROM audit_head)",
        ])
    func log(sql: String) async throws {
        try await Self.run { stage in
            try stage.damage(sql)
            for _ in 0..<4 { #expect(try stage.directory.backUp().verdict?.grade == .damagedLog) }
            #expect(
                try stage.directory.automaticBackups.contains(stage.intact)
                    && stage.directory.automaticBackups.count <= 4)
            try await TestKMS.run(on: stage.directory) { kms in
                #expect(try await kms.backupProblems().contains(.backupDamaged))
                // The index reads the records of a block that this process has not written.
                try kms.core.audit.note(Array(repeating: AuditEvent(system: "filler"), count: 1_024))
                try await kms.core.audit.settle()
                try await kms.ask(.get, "/sys/v1/logs?severity=INFO&from=0&size=5", as: kms.administrator()).expect(200)
            }
            try stage.directory.backUp()
            #expect(try stage.directory.restore().verification.findings > 0)
            try await stage.expectOthersSign(andVictim: true)
            #expect(try Verification.run(stage.directory, masterKey: .init()) { _ in }.findings > 0)
        }
    }

    @Test(
        "a damaged row grants nothing, and the other keys come back",
        arguments: [
            ("UPDATE sobject SET sealed_value = zeroblob(200) WHERE kid = KID", false),
            (
                "UPDATE sobject SET attributes = json_insert(attributes, '$.key_ops[#]', 'EXPORT') WHERE kid = KID",
                false
            ),
            ("UPDATE sobject SET kid = 'x' || substr(kid, 2) WHERE kid = KID", false),
            ("UPDATE app SET role = 'admin' WHERE app_id = APP", false),
            ("UPDATE app SET sealed_secret = zeroblob(90) WHERE app_id = APP", false),
            ("UPDATE app_group SET permissions = 'SIGN EXPORT' WHERE app_id = APP", false),
            (#"UPDATE "group" SET approval_policy = '{' WHERE group_id = GROUP"#, false),
            (#"UPDATE "group" SET group_id = 'x' WHERE group_id = GROUP"#, false),
            ("UPDATE account SET name = 'x'", true), ("UPDATE user SET password_hash = 'x'", true),
            ("UPDATE member SET pending = 1", true), ("UPDATE tls_identity SET sealed_key = zeroblob(90)", true),
            ("UPDATE revocation SET line = 'x' || line", true), ("UPDATE audit_head SET mac = zeroblob(32)", true),
            ("UPDATE row_sum SET box = zeroblob(60)", true),
            ("INSERT INTO setting VALUES ('allowed-exports', x'00')", true),
        ])
    func row(sql: String, victimSigns: Bool) async throws {
        try await Self.run { stage in
            try stage.damage(sql)
            #expect(try stage.directory.backUp().verdict?.grade == .damaged)
            expectFailure(.data, "--accept-damage") { try stage.directory.testBackup() }
            expectFailure(.data, "--accept-damage") { try stage.directory.restore() }
            try stage.directory.restore(acceptsDamage: true)
            try await stage.expectOthersSign(andVictim: victimSigns)
            let administrators = try await KMSDatabase.openForReading(stage.directory.databaseFile).read {
                try UserStore.administrators(in: $0)
            }
            #expect(administrators.count == 1)
        }
    }

    @Test("no key stays exportable if the record of allow-export is damaged")
    func allowedExports() async throws {
        try await Self.run { stage in
            var kid = ""
            try await TestKMS.run(on: stage.directory) { kms in
                let body = #"{"name":"open","obj_type":"AES","key_size":128,"key_ops":["EXPORT","ENCRYPT"]}"#
                kid = try #require(await kms.key(body, stage.other).kid)
            }
            try stage.damage("INSERT INTO setting VALUES ('allowed-exports', x'00')")
            try stage.directory.backUp()
            try stage.directory.restore(acceptsDamage: true)
            try await TestKMS.run(on: stage.directory) { kms in
                let operations = try await kms.stored(kid)?.keyOps
                #expect(operations?.contains(.export) == false)
            }
        }
    }

    @Test("the backup with a key that a restore has left out stays")
    func leftOutKey() async throws {
        try await Self.run { stage in
            try stage.damage("UPDATE sobject SET sealed_value = zeroblob(200) WHERE kid = KID")
            try stage.directory.backUp()
            #expect(try stage.directory.restore(acceptsDamage: true).losses.first?.contains("victim") == true)
            for _ in 0..<3 { try stage.directory.backUp() }
            try stage.directory.backUpIfDue()
            #expect(BackupStatus.current(in: stage.directory).unrelatedFiles.contains(stage.intact))
        }
    }

    @Test("a damaged backup replaces no intact one, which a restore takes if it has the same keys")
    func intactOneWins() async throws {
        try await Self.run { stage in
            let named = try stage.directory.folder("named")["backup"].path
            let intact = try [stage.directory.backUp(to: named), stage.directory.backUp()][1].file
            try stage.damage("DELETE FROM sobject WHERE kid = KID")
            #expect(try stage.directory.backUp(to: named).keptAside != nil)
            let damaged = try stage.directory.backUp().file
            let choice = try BackupChoice(nil, of: stage.directory)
            #expect(choice.file == intact && choice.skipped.contains { $0.hasPrefix(damaged) })
            try stage.directory.restore()
            try await stage.expectOthersSign(andVictim: true)
        }
    }

    @Test("a row that is put back with its earlier MAC is revoked again")
    func replayedRow() async throws {
        try await Self.run { stage in
            try await TestKMS.run(on: stage.directory) { kms in
                try await kms.ask(
                    .patch, "/sys/v1/apps/\(stage.victim.id)", #"{"enabled":false}"#, as: kms.administrator()
                ).expect(200)
            }
            let mac = try await DatabaseQueue(path: stage.intact).read { [id = stage.victim.id] db in
                try String.fetchOne(
                    db, sql: "SELECT quote(mac) FROM row_mac WHERE id = ? AND kind = 'app'", arguments: [id])
            }
            try stage.damage(
                "UPDATE app SET enabled = 1; UPDATE row_mac SET mac = \(mac ?? "") WHERE id = APP AND kind = 'app'")
            try stage.directory.backUp()
            try stage.directory.restore(acceptsDamage: true)
            try await stage.expectOthersSign(andVictim: false)
        }
    }

    @Test("an unreadable page of the audit log costs no key")
    func page() async throws {
        try await Self.run { stage in
            let database = TestFile(stage.directory.databaseFile)
            // That connection also empties the write-ahead log.
            let start = try await Self.start(ofTree: "audit", in: database)
            var content = try #require(database.content)
            content.replaceSubrange(start..<start + 4_096, with: repeatElement(0xFF, count: 4_096))
            try database.write(content)
            #expect(try stage.directory.backUp().verdict?.grade == .damaged)
            try stage.directory.restore()
            try await stage.expectOthersSign(andVictim: true)
        }
    }

    /// The offset of the first page of a table or an index.
    private static func start(ofTree name: String, in file: TestFile) async throws -> Int {
        let sql = "SELECT (rootpage - 1) * 4096 FROM sqlite_master WHERE name = ?"
        return try #require(
            await DatabaseQueue(path: file.path).read { try Int.fetchOne($0, sql: sql, arguments: [name]) })
    }

    @Test("a flipped bit in the file costs at most its row", arguments: ["sobject", "sobject_by_kid", "audit"])
    func file(tree: String) async throws {
        try await Self.run { stage in
            let backup = TestFile(try stage.directory.backUp().file)
            let content = try #require(backup.content).dropFirst(await Self.start(ofTree: tree, in: backup))
            try backup.flipBit(at: try #require(content.firstRange(of: stage.victimKey.utf8)).lowerBound)
            expectFailure(.data, "--accept-damage") { try stage.directory.restore(from: backup.path) }
            try stage.directory.restore(from: backup.path, acceptsDamage: true)
            try await TestKMS.run(on: stage.directory) { kms throws in
                for kid in stage.otherKeys { #expect(try await kms.signs(kid, as: stage.other)) }
            }
        }
    }
}
