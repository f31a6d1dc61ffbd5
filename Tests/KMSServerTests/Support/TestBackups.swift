// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import KMSFleet
import KMSMaintenance
import KMSModel
import KMSStore
import KMSSupport
import Testing

extension BackupEnvironment {
    /// Only paths with the word "elsewhere" are on another disk. A real one would need a mount.
    static func test(clockOffset: Int64 = 0) -> BackupEnvironment {
        var environment = BackupEnvironment()
        environment.survives = { file, _ in file.contains("elsewhere") }
        environment.now = { Timestamp(seconds: Timestamp.now.seconds + clockOffset) }
        return environment
    }
}

/// What kmsd and its operator do with backups.
extension DataDirectory {
    var currentKey: MasterKey { get throws { try DataStore.masterKey(of: self, from: .init()).key } }
    var automaticBackups: [String] { get throws { try BackupFolder.files(in: backups.path) } }

    var revocationFile: TestFile {
        get throws {
            let folder = TestFile(backups.path)
            return folder[try #require(folder.names.first { $0.hasPrefix("revocations-") })]
        }
    }

    /// A folder beside the directory, which `remove` takes along.
    func folder(_ name: String) throws -> TestFile {
        try FileManager.default.createDirectory(atPath: "\(path)-\(name)", withIntermediateDirectories: true)
        return TestFile("\(path)-\(name)")
    }

    @discardableResult
    func backUp(to file: String? = nil, clockOffset: Int64 = 0, _ adjust: (inout Backup) -> Void = { _ in }) throws
        -> Backup.Result
    {
        var backup = Backup(of: self, to: file)
        backup.masterKey = try currentKey
        backup.environment = .test(clockOffset: clockOffset)
        backup.overwrites = file != nil
        adjust(&backup)
        return try backup.run()
    }

    /// One look of the server. Returns whether it has written a backup.
    @discardableResult
    func backUpIfDue(clockOffset: Int64 = 0) throws -> Bool {
        var schedule = BackupSchedule(of: self, masterKey: try currentKey, .test())
        guard try schedule.isDue(at: Timestamp(seconds: Timestamp.now.seconds + clockOffset)) else { return false }
        try backUp(clockOffset: clockOffset)
        _ = try schedule.isDue()
        return true
    }

    @discardableResult
    func copyBackup(to name: String = "elsewhere", clockOffset: Int64 = 0) throws -> String {
        try BackupCopy(of: self, to: folder(name).path, masterKey: currentKey, .test(clockOffset: clockOffset))
            .run { try backUp(to: $0, clockOffset: clockOffset) }.choice.file
    }

    /// Saves the master key in that folder, and tests the copy.
    @discardableResult
    func testBackup(_ backup: String? = nil, keyIn name: String = "safe-elsewhere") throws -> BackupTest.Result {
        let copy = try folder(name)["master.key"].write(#require(keyFile.content))
        return try BackupTest(of: backup, live: self, masterKey: .init(file: copy.path), .test())
            .run(in: folder("scratch").path) { _ in }
    }

    /// Restores what kmsd's own folder, or the given file or folder, stands for.
    @discardableResult
    func restore(from source: String? = nil, key: TestFile? = nil, acceptsDamage: Bool = false) throws
        -> Restoration.Result
    {
        let choice = try BackupChoice(source, of: self)
        var restoration = Restoration(of: choice.file, to: self, masterKey: .init(file: key?.path))
        restoration.replaces = true
        restoration.acceptsDamage = acceptsDamage
        return try restoration.run { _ in }
    }

    /// Copies the directory, as `tar` would. The result puts the copy back.
    func snapshot() throws -> () throws -> Void {
        let copy = "\(path)-tar-\(newID())"
        try FileManager.default.copyItem(atPath: path, toPath: copy)
        return {
            files.remove()
            try FileManager.default.copyItem(atPath: copy, toPath: path)
        }
    }

    /// Changes the database as a failing disk would: no trigger runs, and no reference is checked.
    func damage(_ sql: String) throws {
        var configuration = Configuration()
        configuration.foreignKeysEnabled = false
        configuration.busyMode = .timeout(60)
        let database = try DatabaseQueue(path: databaseFile, configuration: configuration)
        try database.write { db in
            let triggers = try Row.fetchAll(db, sql: "SELECT name, sql FROM sqlite_master WHERE type = 'trigger'")
            for trigger in triggers { try db.execute(sql: "DROP TRIGGER \(trigger["name"] as String)") }
            try db.execute(sql: sql)
            for trigger in triggers { try db.execute(sql: trigger["sql"]) }
        }
        try database.close()
    }
}

extension TestFile {
    func flipBit(at offset: Int) throws {
        var bytes = try #require(content)
        bytes[offset] ^= 1
        try write(bytes)
    }
}

extension TestKMS {
    /// The kinds of what status says about the backups; empty for "backup ok".
    func backupProblems(as administrator: String? = nil) async throws -> Set<FindingKind> {
        let login = if let administrator { administrator } else { try await self.administrator() }
        let state = try await ask(.get, "/sys/v1/backup", as: login).json(LastBackup.self)
        return Set(try #require(state.allFindings).compactMap(\.kind))
    }
}
