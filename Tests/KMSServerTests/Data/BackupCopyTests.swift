// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import KMSFleet
import KMSMaintenance
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("The copies that survive kmsd's machine")
struct BackupCopyTests {
    @Test("status is ok only with both copies elsewhere, and again after the next copy")
    func status() async throws {
        try await TestKMS.run { kms in
            let directory = kms.directory
            let app = try await kms.app("web")
            try await kms.signingKey("first", app)
            try directory.backUp()
            #expect(try await kms.backupProblems() == [.masterKeyUntested, .backupOnDataDisk])
            try directory.testBackup(keyIn: "safe")
            #expect(try await kms.backupProblems() == [.masterKeyOnDataDisk, .backupOnDataDisk])
            try directory.testBackup()
            expectFailure(.cannotCreate, "would be lost") { try directory.copyBackup(to: "same-disk") }
            expectFailure(.cannotCreate, "keep the two apart") { try directory.copyBackup(to: "safe-elsewhere") }
            #expect(try await kms.backupProblems() == [.backupFailed])
            // With a clock that is ahead, the copy would seem to have the next key.
            try directory.copyBackup(clockOffset: -3_600)
            #expect(try await kms.backupProblems().isEmpty)
            try directory.backUp(to: directory.folder("elsewhere")["named"].path, clockOffset: 3_600)
            let kid = try await kms.signingKey("second", app)
            try directory.backUp()
            #expect(try await kms.backupProblems() == [.backupPending])
            let seen = try await kms.ask(.get, "/sys/v1/backup", as: app.authorization).json(LastBackup.self)
            #expect(seen.newerKeys == [kid])
            try directory.copyBackup()
            #expect(try await kms.backupProblems().isEmpty)
            try await kms.ask(.delete, "/sys/v1/apps/\(app.id)", as: kms.administrator()).expect(204)
            #expect(try await kms.backupProblems() == [.backupPending])
        }
    }

    @Test("a damaged copy ends its proof, and the next run replaces it")
    func damagedCopy() async throws {
        try await TestKMS.run { kms in
            let copy = try kms.directory.copyBackup()
            try kms.directory.testBackup(copy)
            #expect(try await kms.backupProblems().isEmpty)
            try TestFile(copy).flipBit(at: 200_000)
            expectFailure(.data, "damaged") { try kms.directory.testBackup(copy) }
            #expect(try await kms.backupProblems() == [.backupOnDataDisk])
            #expect(try kms.directory.copyBackup() == copy && kms.directory.testBackup(copy).isContinued)
        }
    }

    @Test("a failed test withdraws only the copy that it has tested, and a success elsewhere hides no failure")
    func twoFolders() async throws {
        try await TestKMS.run { kms in
            let directory = kms.directory
            let first = try directory.copyBackup()
            let folder = Path.parent(of: try directory.copyBackup(to: "elsewhere-2"))
            try directory.testBackup()
            try TestFile(first).write([1])
            #expect(throws: StartError.self) { try directory.testBackup(first) }
            #expect(try await kms.backupProblems().isEmpty)
            for name in TestFile(folder).names { TestFile(folder)[name].remove() }
            expectFailure(.noInput, "no automatic backup") { try directory.testBackup(folder) }
            #expect(try await kms.backupProblems() == [.backupOnDataDisk])
            try TestFile(folder)["master.key"].write([])
            #expect(throws: StartError.self) { try directory.copyBackup(to: "elsewhere-2") }
            try directory.copyBackup()
            #expect(BackupStatus.current(in: directory).failedCopies == [folder])
        }
    }

    @Test("a test of an earlier copy does not end the failure to write into its folder")
    func testIsNoCopy() async throws {
        try await TestKMS.run { kms in
            let copy = try kms.directory.copyBackup()
            try TestFile(Path.parent(of: copy))["master.key"].write([])
            #expect(throws: StartError.self) { try kms.directory.copyBackup() }
            try kms.directory.testBackup(copy)
            #expect(try await kms.backupProblems() == [.backupFailed])
        }
    }

    @Test("the keys leave the machine although kmsd's own folder is full, and a restore sees a named backup")
    func withoutOwnFolder() async throws {
        try await TestKMS.run { kms in
            let directory = kms.directory
            let app = try await kms.app("web")
            let folder = Path.parent(of: try directory.copyBackup(clockOffset: -60))
            try await kms.signingKey("k", app)
            TestDisk(folders: [TestFile(directory.backups.path), directory.files]).set(free: 23_000_000)
            try directory.testBackup(directory.copyBackup())
            #expect(try await kms.backupProblems() == [.backupFailed])
            try await kms.signingKey("newer", app)
            let named = try directory.backUp(to: folder + "/kmsd-monday").file
            #expect(try BackupChoice(folder, of: directory).file == named)
        }
    }

    @Test("a copy of the master key on the disk of kmsd's own key is not elsewhere")
    func keyBesideOwnKey() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        var environment = BackupEnvironment()
        environment.survives = { _, other in !other.hasSuffix("-key") }
        let copy = try directory.folder("safe")["master.key"].write(#require(directory.keyFile.content))
        let test = try BackupTest(of: "-", live: directory, masterKey: .init(file: copy.path), environment)
        #expect(!test.isKeyElsewhere)
    }

    @Test("a damaged position hides no new key, and makes no old one new", arguments: [0, 1 << 40])
    func position(value: Int) async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            try await kms.signingKey("old", app)
            try kms.directory.testBackup(kms.directory.copyBackup())
            try await kms.signingKey("new", app)
            try kms.directory.damage("UPDATE sobject SET position = \(value), pkcs11_id = x'03'")
            #expect(try await kms.backupProblems() == [.backupPending])
            let copy = try kms.directory.copyBackup()
            #expect(try await kms.backupProblems().isEmpty)
            let restored = DataDirectory(kms.directory.path + "-new")
            try restored.restore(from: copy, key: kms.directory.keyFile)
            let sql = "SELECT count(*) FROM sobject WHERE length(pkcs11_id) = 20"
            #expect(try await DatabaseQueue(path: restored.databaseFile).read { try Int.fetchOne($0, sql: sql) } == 2)
        }
    }

    @Test("what a clone has copied into the folder is named, and its revocations fail the copy")
    func clone() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("k", app)
            let folder = Path.parent(of: try kms.directory.copyBackup())
            let clone = DataDirectory(kms.directory.path + "-clone")
            try clone.restore(from: folder, key: kms.directory.keyFile)
            try await TestKMS.run(on: clone) { other in
                try await other.signingKey("only there", app)
                try await other.ask(.delete, "/crypto/v1/keys/\(kid)", as: other.administrator()).expect(204)
            }
            let foreign = try BackupCopy(of: clone, to: folder, masterKey: clone.currentKey, .test())
                .run { try clone.backUp(to: $0, clockOffset: 60) }.choice.file
            try await kms.signingKey("newer", app)
            expectFailure(.data, "revocations that this KMS lacks") { try kms.directory.copyBackup(clockOffset: 120) }
            TestFile(folder)[try kms.directory.revocationFile.name].remove()
            try kms.directory.copyBackup(clockOffset: 120)
            #expect(BackupStatus.current(in: kms.directory).copy?.unrelatedFiles == [foreign])
        }
    }

    @Test("a copy of another history proves nothing")
    func otherHistory() async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let putBack = try directory.snapshot()
        var copy = ""
        try await TestKMS.run(on: directory) { kms in
            let app = try await kms.app("web")
            for number in 0..<5 { try await kms.signingKey("k\(number)", app) }
            copy = try directory.copyBackup(clockOffset: 3_600)
        }
        let proof = try #require(directory.files["backup.status"].content)
        try putBack()
        try directory.files["backup.status"].write(proof)
        try await TestKMS.run(on: directory) { kms in
            try await kms.signingKey("other", kms.app("web"))
            #expect(try await kms.backupProblems().contains(.backupOnDataDisk))
            let metrics = try await kms.ask(.get, "/metrics", as: kms.administrator()).text
            #expect(metrics.contains("\nkmsd_backup_last_copy_timestamp_seconds 0\n"))
            #expect(try !directory.testBackup(copy).isContinued)
            #expect(try await kms.backupProblems().contains(.backupOnDataDisk))
            expectFailure(.data, "would take \(copy)") { try directory.copyBackup() }
            let sameName = Path.parent(of: copy) + "/" + TestFile(try directory.backUp().file).name
            try TestFile(sameName).write(#require(TestFile(copy).content))
            expectFailure(.cannotCreate, "the same name") { try directory.copyBackup() }
        }
    }

    @Test(
        "after a rotation, the old key opens nothing in kmsd's folders or in the copy, and status names replaced data")
    func rotation() async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        var app: TestKMS.TestApp?
        try await TestKMS.run(on: directory) { app = try await $0.app("web") }
        _ = try TLSKeyRotation.run(in: directory, masterKey: .init())
        let replaced = try #require(directory.backUpIfDue() ? directory.restore().keptData : nil)
        let first = try directory.copyBackup()
        var oldKeys: [MasterKey] = []
        for _ in 0..<2 {
            oldKeys.append(try directory.currentKey)
            _ = try MasterKeyRotation(directory, from: .init()) { _ in .file }.run()
        }
        // Until the new key is saved, the copy is all that the old one opens.
        let before = TestFile(first).content
        for _ in 0..<3 {
            try directory.backUp()
            try directory.copyBackup()
        }
        #expect(TestFile(first).content == before)
        try directory.testBackup()
        try directory.backUp(to: Path.parent(of: first) + "/kmsd-monday")
        let copy = try directory.copyBackup()
        let folders = [directory.path, KeyFolder(of: directory).path, directory.backups.path, Path.parent(of: first)]
        let files = folders.map(TestFile.init).flatMap { folder in folder.names.map { folder[$0] } }
        let id = try #require(app).id
        for key in oldKeys {
            let engine = try CryptoEngine(masterKey: key, in: ProcessContext.get())
            #expect(try RetiredKeys(of: directory).predecessors(of: key, in: folders).isEmpty)
            let boxes = try files.flatMap(Self.boxes)
            #expect(boxes.count > 20)
            let kinds: [CryptoEngine.Sealed] = [.appSecret(id: id), .tlsKey(name: "server"), .masterKeyCheck]
            #expect(!boxes.contains { box in kinds.contains { (try? engine.open(Array(box), as: $0)) != nil } })
        }
        #expect(try directory.testBackup(copy).masterKey == .current)
        try directory.backUpIfDue()
        #expect(BackupStatus.current(in: directory).oldKeyFiles == [replaced])
    }

    @Test("a backup under an untested key does not replace a copy that has its name")
    func sameNameAfterRotation() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let first = try directory.copyBackup()
        let before = TestFile(first).content
        _ = try MasterKeyRotation(directory, from: .init()) { _ in .file }.run()
        for file in try directory.automaticBackups { try FileManager.default.removeItem(atPath: file) }
        // As after a step of the clock.
        let name = directory.backups.path + first.dropFirst(Path.parent(of: first).count)
        let new = try directory.backUp(clockOffset: -60).file
        try FileManager.default.moveItem(atPath: new, toPath: name)
        let copies = try (0..<2).map { _ in try directory.copyBackup() }
        #expect(TestFile(first).content == before)
        #expect(copies[0] != first && copies[0] == copies[1])
    }

    /// The sealed credentials in a database or in a file of revocations.
    private static func boxes(in file: TestFile) throws -> [Data] {
        var lines = String(
            decoding: file.name.hasPrefix("revocations-") ? file.content ?? Data() : Data(), as: UTF8.self)
        var boxes: [Data] = []
        if file.content?.starts(with: "SQLite format".utf8) == true {
            try DatabaseQueue(path: file.path).read { db in
                let sql =
                    "SELECT sealed_secret FROM app UNION SELECT sealed_key FROM tls_identity UNION SELECT value FROM setting"
                boxes = try Data.fetchAll(db, sql: sql)
                lines = try Revocations.lines(in: db).joined()
            }
        }
        return boxes
            + lines.replacing("\\/", with: "/").split(separator: "\"").compactMap { Data(base64Encoded: String($0)) }
    }
}
