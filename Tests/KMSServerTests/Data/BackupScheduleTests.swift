// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import Glibc
import KMSFleet
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import Testing

@Suite("Automatic backups")
struct BackupScheduleTests {
    private static let day: Int64 = 86_400

    @Test(
        "are due at first, after a new key, a deletion, a revocation, a day, damage and their loss, and not otherwise")
    func due() async throws {
        try await TestKMS.run { kms in
            let directory = kms.directory
            let app = try await kms.app("web")
            #expect(try directory.backUpIfDue() && !directory.backUpIfDue())
            let kid = try await kms.signingKey("k", app)
            #expect(try directory.backUpIfDue())
            let admin = try await kms.administrator()
            try await kms.ask(.patch, "/crypto/v1/keys/\(kid)", #"{"description":"new"}"#, as: admin).expect(200)
            #expect(try !directory.backUpIfDue(clockOffset: 80_000))
            for path in [
                "/crypto/v1/keys/\(kid)", "/crypto/v1/keys/\(kid)/scheduled_deletion", "/sys/v1/apps/\(app.id)",
            ] {
                #expect(try await kms.ask(.delete, path, as: admin).status < 300)
                #expect(try directory.backUpIfDue(), "\(path)")
            }
            try TestFile(BackupChoice(nil, of: directory).file).flipBit(at: 200_000)
            #expect(try directory.backUpIfDue())
            TestFile(directory.backups.path).remove()
            #expect(try directory.backUpIfDue() && directory.backUpIfDue(clockOffset: 86_500))
        }
    }

    @Test("keep the two latest and the last of seven days, and whatever is not theirs")
    func retention() async throws {
        try await TestKMS.run { kms in
            let folder = TestFile(kms.directory.backups.path)
            var files: [String] = []
            for day in -8...0 as ClosedRange<Int64> {
                _ = try await kms.app("app\(day)")
                let noon = Self.day / 2 - Timestamp.now.seconds % Self.day + day * Self.day
                for minutes: Int64 in day == 0 ? [0, 1, 2] : [0] {
                    files.append(try kms.directory.backUp(clockOffset: noon + minutes * 60).file)
                }
                if day == -8 { try folder["mine"].write(#require(TestFile(files[0]).content)) }
                try folder["kmsd-20200101T000000Z.unfinished-abc"].write([])
            }
            #expect(try kms.directory.automaticBackups == Array(files[2...7]) + Array(files[9...]))
            #expect(folder["mine"].content != nil)
            try kms.directory.backUp()
            #expect(!folder.names.contains { $0.contains("unfinished") })
        }
    }

    @Test("keep the last one with an erased key")
    func erasedKey() async throws {
        try await TestKMS.run { kms in
            let kid = try await kms.signingKey("k", kms.app("web"))
            let last = try [kms.directory.backUp(), kms.directory.backUp()][1].file
            try await kms.ask(.delete, "/crypto/v1/keys/\(kid)?now=true", as: kms.administrator()).expect(204)
            for _ in 0..<4 { try kms.directory.backUp() }
            #expect(try kms.directory.automaticBackups.contains(last))
        }
    }

    @Test("keep the last one of the previous format")
    func previousFormat() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let old = try directory.backUp(clockOffset: -1).file
        try DatabaseQueue(path: old).write {
            try $0.execute(sql: "DELETE FROM grdb_migrations WHERE identifier LIKE '23:%'")
        }
        for _ in 0..<3 { try directory.backUp() }
        #expect(try directory.automaticBackups.contains(old))
    }

    @Test("of data that was put back stay, and status names them", arguments: [false, true])
    func rollback(isArchived: Bool) async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let putBack = try directory.snapshot()
        var only = ""
        try await TestKMS.run(on: directory) { kms in
            try await kms.signingKey("first", kms.app("web"))
            only = try directory.backUp(clockOffset: -60).file
        }
        try putBack()
        try await TestKMS.run(on: directory) { kms in
            let app = try await kms.app("web")
            for number in 0..<4 { try await kms.signingKey("k\(number)", app) }
            if isArchived {
                let archiver = AuditArchiver(
                    database: kms.core.pool, chain: kms.core.chain, folder: ArchiveFolder(of: directory))
                try archiver.folder.make()
                _ = try archiver.archive(through: .max, copiesFirst: true)
                try archiver.removeArchived()
            }
            for _ in 0..<3 { try directory.backUp() }
            try directory.backUpIfDue()
            try await kms.ask(.get, "/sys/v1/backup", as: kms.administrator()).expect(200, TestFile(only).name)
            #expect(try await kms.backupProblems().contains(.backupKept))
            let choice = try BackupChoice(nil, of: directory)
            #expect(
                choice.file != only
                    && choice.skipped == ["\(only), which is of another history; keys that only it has: 1"])
            TestFile(only).remove()
            try directory.backUpIfDue()
            #expect(try await !kms.backupProblems().contains(.backupKept))
        }
    }

    @Test("are ordered by their history, whatever the clock and their names say", arguments: [-3, 3] as [Int64])
    func clock(days: Int64) async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            var latest = ""
            for (number, offset) in [0, days * Self.day, -days * Self.day, 0].enumerated() {
                try await kms.signingKey("k\(number)", app)
                latest = try kms.directory.backUp(clockOffset: offset).file
                #expect(try BackupChoice(nil, of: kms.directory).file == latest)
            }
            let renamed = kms.directory.backups.path + "/kmsd-19990101T000000Z"
            #expect(try rename(latest, renamed) == 0 && BackupChoice(nil, of: kms.directory).file == renamed)
            try TestFile(kms.directory.backups.path + "/kmsd-29990101T000000Z").write("cut".utf8)
            expectFailure(.data, "seems to be the latest") { try BackupChoice(nil, of: kms.directory) }
        }
    }

    @Test("are pruned only if they are older than the last intact one, and only as many as help")
    func pruning() async throws {
        try await TestKMS.run { kms in
            let directory = kms.directory
            let files = try (-4...(-1)).map { try directory.backUp(clockOffset: $0 * Self.day).file }.map(TestFile.init)
            try files[3].flipBit(at: 200_000)
            let contents = try files.map { try #require($0.content) }
            let new = directory.backups.path + "/new"
            let disk = TestDisk(folders: [TestFile(directory.backups.path), directory.files])
            // The space beyond the headroom, in halves of a backup.
            for (spare, prunes, deleted) in [
                (4, true, []), (1, true, [0]), (1, false, []), (-1, true, [0, 1]), (-5, true, []),
            ] {
                for (file, content) in zip(files, contents) { try file.write(content) }
                disk.set(free: 24_000_000 + spare * contents[0].count / 2)
                _ = try? directory.backUp(to: new) { $0.prunes = prunes }
                #expect(files.indices.filter { files[$0].mode == nil } == deleted, "\(spare)")
            }
        }
    }

    @Test("keep no request waiting while their folder hangs")
    func hungFolder() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("k", app)
            let admin = try await kms.administrator()
            let hung = HungFolder(kms.directory.backups.path)
            defer { hung.end() }
            try await kms.ask(.delete, "/sys/v1/apps/\(app.id)", as: admin).expect(204)
            #expect(try await !kms.signs(kid, as: app))
            for path in ["/sys/v1/backup", "/metrics"] { try await kms.ask(.get, path, as: admin).expect(200) }
            expectFailure(.unavailable, "does not respond") { try BackupChoice(nil, of: kms.directory) }
        }
    }
}
