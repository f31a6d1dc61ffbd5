// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import GRDB
import Glibc
import HTTPTypes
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
            var backup = Backup(of: kms.directory, to: file.path)
            backup.overwrites = force
            _ = try backup.run()
        }

        func restoration(of file: TestFile? = nil, key: MasterKeySource? = nil) -> Restoration {
            Restoration(
                of: (file ?? backup).path, to: target, masterKey: key ?? .init(file: kms.directory.masterKeyFile))
        }

        /// With a new copy of the current master key.
        func testBackup() throws {
            let copy = try folder["copy"].write(#require(kms.directory.files["master.key"].content))
            defer { copy.remove() }
            _ = try BackupTest(of: backup.path, live: kms.directory, masterKey: MasterKeySource(file: copy.path))
                .run(in: folder.path, retentionProblem: { _ in nil }, progress: { _ in }, tell: { _ in })
        }

        func status() async throws -> String { try await kms.ask(.get, "/sys/v1/backup", as: app.authorization).text }
    }

    private static let anotherAccount = "INSERT INTO account (acct_id, name, created_at) VALUES ('other', 'other', 0)"
    private static let secret = "the value of a key, 32 bytes...."

    /// A backup's time has only seconds.
    private static func nextSecond() async throws {
        let start = Timestamp.now.seconds
        while Timestamp.now.seconds == start { try await Task.sleep(for: .milliseconds(50)) }
    }

    private static func run(_ body: @escaping @Sendable (Stage) async throws -> Void) async throws {
        try await TestKMS.run { kms in
            let stage = Stage(kms: kms, app: try await kms.app("web"), folder: try .temporaryFolder())
            defer { stage.folder.remove() }
            let key = #"{"name":"k","obj_type":"AES","value":"\#(base64(secret.utf8))","key_ops":["ENCRYPT"]}"#
            _ = try await kms.key(key, stage.app, imported: true)
            // A backup waits for the end of the second in which the newest key was created.
            try await kms.execute(
                "UPDATE sobject SET attributes = json_set(attributes, '$.created_at', '20200101T000000Z')")
            BackupStatus.create(in: kms.directory)
            try stage.backUp(to: stage.backup)
            try await body(stage)
        }
    }

    @Test("no file of kmsd and no backup has a key, an API key or a password, and only master.key has the master key")
    func secrecy() async throws {
        try await Self.run { stage in
            let data = stage.kms.directory.files
            let basic = try #require(Data(base64Encoded: String(stage.app.authorization.dropFirst(6))))
            let digits = try #require(data["master.key"].content).prefix(64)
            let secrets = [
                Array(Self.secret.utf8), Array(base64(Self.secret.utf8).utf8), Array(basic.suffix(40)),
                Array(TestKMS.password.utf8), Array(digits), bytes(String(decoding: digits, as: UTF8.self)),
            ]
            for file in data.names.filter({ $0 != "master.key" }).map({ data[$0] }) + [stage.backup] {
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
            for name in ["master.key", "retention.conf", "ca.pem"] {
                #expect(files[name].content == kms.directory.files[name].content, "\(name)")
            }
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
            invalidLimits.retentionProblem = { _ in "invalid" }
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
            let masterKey = try #require(data["master.key"].content)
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

    @Test("a failed backup keeps the previous one, and kmsd reports it, a key without a backup and a lost master key")
    func status() async throws {
        try await Self.run { stage in
            let kms = stage.kms
            let good = try await stage.status()
            #expect(good.contains("started_at") && !good.contains("failed") && !good.contains("lost_files"))
            let admin = try await kms.administrator()
            #expect(try await !kms.ask(.get, "/sys/v1/backup", as: admin).text.contains("has every key"))
            try stage.testBackup()
            try await kms.ask(.get, "/sys/v1/backup", as: admin).expect(200, "survive kmsd's disk")
            let key = try DataStore.masterKey(of: kms.directory, from: .init()).key
            try TestedMasterKey(in: kms.directory).record(id: key.id(in: kms.core.engine.context), isElsewhere: true)
            try await kms.ask(.get, "/sys/v1/backup", as: admin).expect(200, "has every key")
            let moved = stage.folder["moved"].path
            #expect(rename(stage.backup.path, moved) == 0)
            try await kms.ask(.get, "/sys/v1/backup", as: admin).expect(200, "has not been backed up")
            #expect(rename(moved, stage.backup.path) == 0)
            let previous = stage.backup.content
            try kms.directory.files["backup.mac"].write([UInt8](repeating: 0, count: 32))
            try await kms.signingKey("newer", stage.app)
            try await kms.execute(
                "UPDATE sobject SET attributes = json_set(attributes, '$.created_at', '29990101T000000Z')")
            try await kms.ask(.get, "/sys/v1/backup", as: admin).expect(200, "newer")
            expectFailure(.data, "backup.mac is missing or damaged") { try stage.backUp(to: stage.backup) }
            try await kms.execute("CREATE TABLE damaged (a CHECK (a)); PRAGMA ignore_check_constraints = ON")
            try await kms.execute("INSERT INTO damaged VALUES (0)")
            expectFailure(.data, "the database is damaged") { try stage.backUp(to: stage.backup) }
            #expect(stage.backup.content == previous && stage.folder.names == ["backup"])
            kms.directory.files["master.key"].remove()
            let bad = try await stage.status()
            #expect(bad.contains(#""failed":true"#) && bad.contains(#""lost_files":["master.key"]"#), "\(bad)")
        }
    }

    @Test("in a new KMS and after a rotation, only a test with a copy of the master key ends the warning")
    func testBackup() async throws {
        try await Self.run { stage in
            let live = stage.kms.directory
            func test(with key: TestFile) throws -> BackupTest.KeyStanding {
                try BackupTest(of: stage.backup.path, live: live, masterKey: MasterKeySource(file: key.path))
                    .run(in: stage.folder.path, retentionProblem: { _ in nil }, progress: { _ in }, tell: { _ in })
                    .masterKey
            }
            #expect(try await stage.status().contains("untested_master_key"))
            try stage.testBackup()
            #expect(try await !stage.status().contains("untested_master_key"))
            try await stage.kms.core.audit.settle()
            let old = try stage.folder["copy"].write(#require(live.files["master.key"].content))
            _ = try MasterKeyRotation(live, from: MasterKeySource()) { _ in .file }.run()
            #expect(try test(with: old) == .other)
            expectFailure(.usage, "specify your copy") { try test(with: live.files["master.key"]) }
            #expect(try await stage.status().contains("untested_master_key"))
            try stage.backUp(to: stage.backup)
            #expect(try test(with: stage.folder["copy"].write(#require(live.files["master.key"].content))) == .current)
            #expect(try await !stage.status().contains("untested_master_key"))
            #expect(stage.folder.names == ["backup", "copy"])
            let inside = try live.files["copy"].write(#require(live.files["master.key"].content))
            expectFailure(.usage, "in the data directory") { try test(with: inside) }
            try stage.backup.write(#require(stage.backup.content).prefix(10_000))
            #expect(throws: StartError.self) { try test(with: stage.folder["copy"]) }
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
                #expect(try !TestedMasterKey(in: stage.target).isCurrent(in: db))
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
                try await Self.nextSecond()
                try stage.backUp(to: nightly)
                _ = try stage.restoration().run { _ in }
                try await Self.nextSecond()
            } else {
                try await DatabaseQueue(path: nightly.write(#require(stage.backup.content).dropLast(48)).path)
                    .write { try $0.execute(sql: Self.anotherAccount) }
            }
            let better = nightly.content
            var backup = Backup(of: isRestored ? stage.target : stage.kms.directory, to: nightly.path)
            backup.overwrites = true
            let kept = try #require(try backup.run().keptAside)
            #expect(TestFile(kept).content == better && nightly.content != better)
            #expect(try backup.run().keptAside == nil)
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
            let key = try stage.folder["key"].write(#require(live.files["master.key"].content))
            expectFailure(.inputOutput, "--scratch") {
                try BackupTest(of: stage.backup.path, live: live, masterKey: MasterKeySource(file: key.path))
                    .run(in: stage.folder.path, retentionProblem: { _ in nil }, progress: { _ in }, tell: { _ in })
            }
            #expect(stage.folder.names == ["backup", "key"])
        }
    }

    @Test("--prune deletes only nightly backups older than the newest intact one, and only as many as help")
    func pruning() async throws {
        try await Self.run { stage in
            let damage = """
                CREATE TABLE damaged (a); INSERT INTO damaged VALUES (NULL); PRAGMA writable_schema = ON;
                UPDATE sqlite_master SET sql = 'CREATE TABLE damaged (a NOT NULL)' WHERE name = 'damaged'
                """
            let folder = stage.folder
            let intact = try #require(stage.backup.content)
            func write(_ file: TestFile, age: Int, changes: String = "") throws {
                let time = "'\(2020 - 4 * age)' || substr(json_extract(CAST(value AS TEXT), '$.time'), 5)"
                let manifest = "CAST(json_set(CAST(value AS TEXT), '$.time', \(time)) AS BLOB)"
                try DatabaseQueue(path: file.write(intact.dropLast(48)).path)
                    .write {
                        try $0.execute(sql: "UPDATE setting SET value = \(manifest) WHERE name = 'backup';" + changes)
                    }
            }
            try write(folder["kmsd-Thu"], age: 0, changes: damage)
            try write(stage.backup, age: 4)
            try write(
                folder["kmsd-Sat"], age: 5,
                changes: Self.anotherAccount)
            try folder["kmsd-Fri"].write(Data(repeating: 65, count: 10_000))
            #expect(link(stage.backup.path, folder["kmsd-Sun"].path) == 0)
            let disk = TestDisk(folders: [folder, stage.kms.directory.files])
            /// `spare` is the space beyond the headroom, in halves of a backup.
            func deleted(spare: Int, prunes: Bool = true) throws -> [String] {
                let oldestFirst = ["Old", "Fri", "Sat", "Sun", "Wed", "Mon", "Tue", "Thu"]
                for (age, day) in oldestFirst.reversed().enumerated() {
                    let file = folder["kmsd-" + day]
                    if file.mode == nil { try write(file, age: age) }
                    // A copy of the folder has other modification times.
                    utimes(file.path, [timeval](repeating: timeval(tv_sec: age + 1, tv_usec: 0), count: 2))
                }
                disk.set(free: 24_000_000 + spare * intact.count / 2)
                var backup = Backup(of: stage.kms.directory, to: folder["new"].path)
                backup.prunes = prunes
                backup.overwrites = true
                _ = try? backup.run()
                return oldestFirst.filter { folder["kmsd-" + $0].mode == nil }
            }
            for (spare, days) in [(4, []), (1, ["Wed"]), (-1, ["Wed", "Mon"]), (-3, ["Wed", "Mon"]), (-5, [])] {
                #expect(try deleted(spare: spare) == days, "\(spare)")
            }
            #expect(try deleted(spare: 1, prunes: false).isEmpty)
            try await stage.kms.execute(damage)
            #expect(try deleted(spare: 1).isEmpty)
        }
    }

    @Test("symbolic links lead neither a backup into the data directory nor a restore elsewhere")
    func links() async throws {
        try await Self.run { stage in
            let data = stage.kms.directory.files
            #expect(symlink(data.path, stage.target.path) == 0 && mkfifo(stage.folder["pipe"].path, 0o600) == 0)
            expectFailure(.cannotCreate, "in the data directory") { try stage.backUp(to: stage.target.files["new"]) }
            expectFailure(.cannotCreate, "not a regular file") { try stage.backUp(to: stage.folder["pipe"]) }
            expectFailure(.cannotCreate, "a symbolic link") { try stage.restoration().run { _ in } }
        }
    }
}
