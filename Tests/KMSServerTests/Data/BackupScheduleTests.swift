// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import Testing

@Suite("Automatic backups")
struct BackupScheduleTests {
    @Test("are due at first, after a new key, after a revocation, after a day and after their loss, and not otherwise")
    func due() async throws {
        try await TestKMS.run { kms in
            var schedule = BackupSchedule(of: kms.directory)
            let app = try await kms.app("web")
            #expect(try schedule.run() != nil && schedule.run() == nil)
            let kid = try await kms.signingKey("k", app)
            #expect(try schedule.run() != nil)
            try await kms.ask(.patch, "/crypto/v1/keys/\(kid)", #"{"description":"new"}"#, as: kms.administrator())
                .expect(200)
            #expect(try schedule.run(at: Timestamp(seconds: Timestamp.now.seconds + 80_000)) == nil)
            try await kms.ask(.delete, "/sys/v1/apps/\(app.id)", as: kms.administrator()).expect(204)
            #expect(try schedule.run() != nil)
            #expect(try schedule.run(at: Timestamp(seconds: Timestamp.now.seconds + 86_500)) != nil)
            TestFile(kms.directory.backups.path).remove()
            #expect(BackupStatus.current(in: kms.directory).lastSuccess == 0)
            #expect(try schedule.run() == BackupStatus.current(in: kms.directory).file)
        }
    }

    @Test("keep the two newest and the last of seven days, and whatever is not theirs")
    func retention() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let first = TestFile(try Backup(of: directory).run().file)
        let content = try #require(first.content).dropLast(48)
        first.remove()
        let folder = TestFile(directory.backups.path)
        func write(_ name: String, _ time: String, _ changes: String = "") throws {
            let manifest = #"CAST('{"version":1,"kmsd":"","time":"\#(time)"}' AS BLOB)"#
            try DatabaseQueue(path: folder[name].write(content).path)
                .write {
                    try $0.execute(sql: "UPDATE setting SET value = \(manifest) WHERE name = 'backup';" + changes)
                }
        }
        for day in 2...8 {
            for hour in 1...2 { try write("kmsd-2020010\(day)T0\(hour)0000Z", "2020-01-0\(day)T0\(hour):00:00Z") }
        }
        try write("kmsd-Mon", "2020-01-01T00:00:00Z")
        try write(
            "kmsd-Tue", "2020-01-01T00:00:00Z", "INSERT INTO account (acct_id, name, created_at) VALUES ('x', 'x', 0)")
        try write("mine", "2020-01-01T00:00:00Z")
        try write("kmsd-29990101T000000Z", "2999-01-01T00:00:00Z")
        try folder["kmsd-20200101T000000Z.unfinished-abc"].write([])
        let new = try Backup(of: directory).run().file
        let kept = (3...8).map { "kmsd-2020010\($0)T020000Z" } + ["kmsd-29990101T000000Z", "kmsd-Tue", "mine"]
        #expect(folder.names.filter { folder[$0].path != new } == kept)
        #expect(try Restoration.file(named: nil, of: directory) == new)
    }
}
