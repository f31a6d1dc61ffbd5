// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import GRDB
import Glibc
import HTTPTypes
import KMSFleet
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("Backup and restore")
struct BackupTests {
    /// A running KMS with a key, and a folder that has only its backup.
    private struct Stage {
        let kms: TestKMS
        let app: TestKMS.TestApp
        let folder: TestFile

        var backup: TestFile { folder["backup"] }
        var target: DataDirectory { DataDirectory(folder["data"].path) }

        func backUp(to file: TestFile, force: Bool = true) throws {
            try kms.directory.backUp(to: file.path) { $0.overwrites = force }
        }

        func restoration(of file: TestFile? = nil, key: MasterKeySource? = nil) -> Restoration {
            Restoration(
                of: (file ?? backup).path, to: target, masterKey: key ?? .init(file: kms.directory.keyFile.path))
        }

        /// With a new copy of the current master key.
        func testBackup() throws {
            try kms.directory.testBackup(backup.path)
        }

        func status() async throws -> String { try await kms.ask(.get, "/sys/v1/backup", as: app.authorization).text }
    }

    private static let anotherAccount = "INSERT INTO account (acct_id, name, created_at) VALUES ('other', 'other', 0)"
    private static let secret = "the value of a key, 32 bytes...."

    private static func run(_ body: @escaping @Sendable (Stage) async throws -> Void) async throws {
        try await TestKMS.run { kms in
            let stage = Stage(kms: kms, app: try await kms.app("web"), folder: try .temporaryFolder())
            defer { stage.folder.remove() }
            let key = #"{"name":"k","obj_type":"AES","value":"\#(base64(secret.utf8))","key_ops":["ENCRYPT"]}"#
            _ = try await kms.key(key, stage.app, imported: true)
            // A backup waits for the end of the second in which the newest key was created.
            try await kms.execute(
                "UPDATE sobject SET attributes = json_set(attributes, '$.created_at', '20200101T000000Z')")
            try stage.backUp(to: stage.backup)
            try await body(stage)
        }
    }

    @Test("no file of kmsd and no backup has a key, an API key or a password, nor the master key")
    func secrecy() async throws {
        try await Self.run { stage in
            let data = stage.kms.directory.files
            let basic = try #require(Data(base64Encoded: String(stage.app.authorization.dropFirst(6))))
            let digits = try #require(stage.kms.directory.keyFile.content).prefix(64)
            let secrets = [
                Array(Self.secret.utf8), Array(base64(Self.secret.utf8).utf8), Array(basic.suffix(40)),
                Array(TestKMS.password.utf8), Array(digits), bytes(String(decoding: digits, as: UTF8.self)),
            ]
            for file in data.names.map({ data[$0] }) + [stage.backup] {
                let found = try secrets.firstIndex { try file.holds($0) }
                #expect(found == nil, "\(file.path)")
            }
            #expect(try stage.backup.holds("admin@localhost".utf8))
            #expect(try !stage.backup.holds(try #require(data["backup.mac"].content)))
            #expect(stage.backup.mode == 0o600)
        }
    }

    @Test("a restore brings back keys, limits and the latest records, and restarts waiting periods")
    func restored() async throws {
        try await Self.run { stage in
            let kms = stage.kms
            let kid = try #require(await kms.post("keys/info", #"{"name":"k"}"#, stage.app).json(Sobject.self).kid)
            let schedule = "/crypto/v1/keys/\(kid)/scheduled_deletion"
            try await kms.ask(.post, schedule, #"{"delay_seconds":1}"#, as: kms.administrator()).expect(200)
            try kms.core.audit.note([AuditEvent(system: "only in the journal")])
            try stage.backUp(to: stage.backup)
            let start = Timestamp.now.seconds
            let result = try stage.restoration().run { Issue.record("\($0)") }
            #expect(result.isAuthenticated && result.verification.objects == 1)
            #expect(result.deletions.map { $0.date.seconds >= start + 7 * 86_400 } == [true])
            let files = stage.target.files
            for name in ["retention.conf", "ca.pem"] {
                #expect(files[name].content == kms.directory.files[name].content, "\(name)")
            }
            #expect(stage.target.keyFile.content == kms.directory.keyFile.content)
            #expect(files.mode == 0o700 && files.names.filter { files[$0].mode != 0o600 } == ["ca.pem"])
            let core = try await KMSCore.open(stage.target, logger: TestKMS.logger)
            defer { try? core.close() }
            let sql = "SELECT count(*) FROM audit WHERE record LIKE '%only in the%' OR record LIKE '%Restored from%'"
            #expect(try await core.pool.read { try Int.fetchOne($0, sql: sql) } == 2)
        }
    }

    @Test("an edited backup is not restored, with its MAC or without it")
    func edited() async throws {
        try await Self.run { stage in
            let content = try #require(stage.backup.content)
            try stage.backup.write(content.dropLast(48))
            try await DatabaseQueue(path: stage.backup.path).write { db in
                try db.execute(sql: "UPDATE sobject SET attributes = json_insert(attributes, '$.key_ops[#]', 'EXPORT')")
            }
            let edited = try #require(stage.backup.content)
            for forgery in [edited + content.suffix(48), edited] {
                try stage.backup.write(forgery)
                expectFailure(.data, "was edited") { try stage.restoration().run { _ in } }
                #expect(stage.folder.names == ["backup"])
            }
            try stage.backup.write(content)
            #expect(try stage.restoration().run { _ in }.isAuthenticated)
        }
    }

    @Test("a restore needs a backup, its master key, valid limits and an empty target")
    func refusedRestore() async throws {
        try await Self.run { stage in
            let wrongKey = MasterKeySource(variable: Secret(String(repeating: "5a", count: 32)))
            var invalidLimits = stage.restoration()
            invalidLimits.environment.retentionProblem = { _ in "invalid" }
            let failures: [(Restoration, StartError.Cause, String)] = [
                (stage.restoration(key: wrongKey), .configuration, "does not belong"),
                (stage.restoration(key: MasterKeySource()), .noInput, "does not contain the master key"),
                (stage.restoration(of: stage.kms.directory.files["kmsd.sqlite"]), .data, "not a backup"),
                (invalidLimits, .data, "--ignore-retention"),
            ]
            for (restoration, cause, words) in failures {
                expectFailure(cause, words) { try restoration.run { _ in } }
                #expect(stage.folder.names == ["backup"])
            }
            var occupied = stage.restoration()
            occupied.directory = DataDirectory(stage.folder.path)
            expectFailure(.cannotCreate, "not an empty directory") { try occupied.run { _ in } }
            #expect(stage.folder.names == ["backup"])
        }
    }

    @Test("a restore removes what an interrupted one has left, unless that has a master key")
    func leftovers() async throws {
        try await Self.run { stage in
            for (folder, file) in [("data.unfinished-a", "kmsd.sqlite"), ("data.unfinished-b", "master.key")] {
                let leftover = stage.folder[folder]
                try FileManager.default.createDirectory(atPath: leftover.path, withIntermediateDirectories: false)
                for name in ["restore.unfinished", file] { try leftover[name].write([]) }
            }
            #expect(try stage.restoration().run { _ in }.leftovers == [stage.folder["data.unfinished-b"].path])
            #expect(stage.folder.names == ["backup", "data", "data-key", "data.unfinished-b"])
            #expect(stage.folder["data.unfinished-b"].names.contains("master.key"))
        }
    }

    @Test("a backup replaces only another backup, and that only with --force")
    func overwriting() async throws {
        try await Self.run { stage in
            let data = stage.kms.directory.files
            let masterKey = try #require(stage.kms.directory.keyFile.content)
            let database = try #require(data["kmsd.sqlite"].content)
            let files: [(TestFile, force: Bool, String)] = [
                (stage.backup, false, "add --force"), (data["backup.mac"], true, "in the data directory"),
                (try stage.folder["key"].write(masterKey), true, "may hold a key"),
                (try stage.folder["passphrase"].write("some words".utf8), true, "may hold a key"),
                (try stage.folder["other"].write(database), true, "database of a server"),
            ]
            for (file, force, words) in files {
                let before = file.content
                expectFailure(.cannotCreate, words) { try stage.backUp(to: file, force: force) }
                #expect(file.content == before)
            }
        }
    }

    @Test("a failed backup keeps the previous one, and kmsd reports it, and a lost master key")
    func status() async throws {
        try await Self.run { stage in
            let kms = stage.kms
            let good = try await stage.status()
            #expect(!good.contains("failed") && !good.contains("lost_files"))
            let previous = stage.backup.content
            try kms.directory.files["backup.mac"].write([UInt8](repeating: 0, count: 32))
            expectFailure(.data, "backup.mac is missing or damaged") { try stage.backUp(to: stage.backup) }
            #expect(stage.backup.content == previous && stage.folder.names == ["backup"])
            kms.directory.keyFile.remove()
            let bad = try await kms.ask(.get, "/sys/v1/backup", as: stage.app.authorization).json(LastBackup.self)
            #expect(bad.failed == true && bad.lostFiles == [kms.directory.keyFile.path])
        }
    }

    @Test("in a new KMS and after a rotation, only a test with a copy of the master key ends the warning")
    func testBackup() async throws {
        try await Self.run { stage in
            let live = stage.kms.directory
            func test(with key: TestFile) throws -> BackupTest.KeyStanding {
                try BackupTest(of: stage.backup.path, live: live, masterKey: MasterKeySource(file: key.path), .init())
                    .run(in: stage.folder.path) { _ in }
                    .masterKey
            }
            #expect(try await stage.status().contains("untested_master_key"))
            try stage.testBackup()
            #expect(try await !stage.status().contains("untested_master_key"))
            try await stage.kms.core.audit.settle()
            let old = try stage.folder["copy"].write(#require(live.keyFile.content))
            _ = try MasterKeyRotation(live, from: MasterKeySource()) { _ in .file }.run()
            #expect(try test(with: old) == .other)
            expectFailure(.usage, "specify your copy") { try test(with: live.keyFile) }
            #expect(try await stage.status().contains("untested_master_key"))
            try stage.backUp(to: stage.backup)
            #expect(try test(with: stage.folder["copy"].write(#require(live.keyFile.content))) == .current)
            #expect(try await !stage.status().contains("untested_master_key"))
            #expect(stage.folder.names == ["backup", "copy"])
            let inside = try live.files["copy"].write(#require(live.keyFile.content))
            expectFailure(.usage, "in the data directory") { try test(with: inside) }
            try stage.folder["copy"].write(String(repeating: "5a", count: 32).utf8)
            expectFailure(.configuration, "does not belong") { try test(with: stage.folder["copy"]) }
            #expect(try await stage.status().contains("untested_master_key"))
        }
    }

    @Test("a restored KMS has no tested master key, and its reports are marked")
    func restoredState() async throws {
        try await Self.run { stage in
            let report = #"{"report":{"header":{"host":"web1"}}}"#
            try await stage.kms.execute("INSERT INTO setting VALUES ('fleet:1', CAST('\(report)' AS BLOB))")
            try stage.backUp(to: stage.backup)
            try stage.testBackup()
            _ = try stage.restoration().run { _ in }
            try await DatabaseQueue(path: stage.target.files["kmsd.sqlite"].path).read { db throws in
                #expect(try TestedMasterKey(in: stage.target).standing(in: db) == .untested)
                let sql = "SELECT CAST(value AS TEXT) FROM setting WHERE name = 'fleet:1'"
                #expect(try String.fetchOne(db, sql: sql)?.contains(#""predates_restore":true"#) == true)
            }
        }
    }

    @Test(
        "a backup keeps the file of another KMS, or of a time that a restore has discarded", arguments: [true, false])
    func keepingAside(isRestored: Bool) async throws {
        try await Self.run { stage in
            let nightly = stage.folder["kmsd-Mon"]
            if isRestored {
                try await stage.kms.signingKey("newer", stage.app)
                try stage.backUp(to: nightly)
                _ = try stage.restoration().run { _ in }
            } else {
                try await DatabaseQueue(path: nightly.write(#require(stage.backup.content).dropLast(48)).path)
                    .write { try $0.execute(sql: Self.anotherAccount) }
            }
            let better = nightly.content
            let live = isRestored ? stage.target : stage.kms.directory
            let kept = try #require(try live.backUp(to: nightly.path).keptAside)
            #expect(TestFile(kept).content == better && nightly.content != better)
            #expect(try live.backUp(to: nightly.path).keptAside == nil)
        }
    }

    @Test("a backup or its test leaves a third of kmsd's disk free, at least 24 MB and at most 1 GB")
    func headroom() async throws {
        try await Self.run { stage in
            let live = stage.kms.directory
            let disk = TestDisk(folders: [stage.folder, live.files])
            for (total, megabytes) in [(30, 24), (300, 100), (30_000, 1_000)] {
                disk.set(free: megabytes * 1_000_000 + 1, total: total * 1_000_000)
                expectFailure(.inputOutput, "\(megabytes) MB must stay") { try stage.backUp(to: stage.folder["new"]) }
            }
            let key = try stage.folder["key"].write(#require(live.keyFile.content))
            expectFailure(.inputOutput, "--scratch") {
                try BackupTest(of: stage.backup.path, live: live, masterKey: MasterKeySource(file: key.path), .init())
                    .run(in: stage.folder.path) { _ in }
            }
            #expect(stage.folder.names == ["backup", "key"])
        }
    }

    @Test("symbolic links lead no backup into the data directory, and a restore only to an empty directory")
    func links() async throws {
        try await Self.run { stage in
            let data = stage.kms.directory.files
            #expect(symlink(data.path, stage.target.path) == 0 && mkfifo(stage.folder["pipe"].path, 0o600) == 0)
            expectFailure(.cannotCreate, "in the data directory") { try stage.backUp(to: stage.target.files["new"]) }
            expectFailure(.cannotCreate, "not a regular file") { try stage.backUp(to: stage.folder["pipe"]) }
            expectFailure(.cannotCreate, "Add --replace") { try stage.restoration().run { _ in } }
            let disk = try stage.kms.directory.folder("disk")
            #expect(unlink(stage.target.path) == 0 && symlink(disk.path, stage.target.path) == 0)
            _ = try stage.restoration().run { _ in }
            #expect(try disk.names.contains("kmsd.sqlite") && stage.target.backUp().verdict?.grade == .intact)
        }
    }
}
