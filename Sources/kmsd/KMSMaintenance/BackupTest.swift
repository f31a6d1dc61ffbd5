// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
internal import Glibc
package import KMSStore
internal import KMSSupport

/// `kmsd test-backup`: a whole restore into a temporary directory, with the operator's copy of the master key.
package struct BackupTest {
    /// How that copy relates to the live KMS.
    package enum KeyStanding: Sendable { case current, other, notCompared }

    package struct Result: Sendable {
        package let restored: Restoration.Result
        package let masterKey: KeyStanding
        /// Whether the live data has come from the backup.
        package let isContinued: Bool
    }

    package let choice: BackupChoice
    /// The file or folder as the operator has named it.
    private let given: String
    private let live: DataDirectory
    private let masterKey: MasterKeySource
    private let environment: BackupEnvironment

    private var file: String { choice.file }

    /// - Parameter file: nil for the latest automatic backup, and "-" for standard input.
    package init(of file: String?, live: DataDirectory, masterKey: MasterKeySource, _ environment: BackupEnvironment)
        throws
    {
        do {
            choice = try BackupChoice(file, of: live)
        } catch {
            try? Self.forgetCopy(at: file ?? live.backups.path, of: live)
            throw error
        }
        given = file ?? live.backups.path
        self.live = live
        self.masterKey = masterKey
        self.environment = environment
        guard let path = masterKey.file else { return }
        guard !KeyFolder(of: live).has(path) else {
            throw StartError(
                "\(path) is kmsd's own master key file, which would be lost with this machine; specify your copy",
                .usage)
        }
        // Another machine may have both in one folder, just for the test.
        if Path.isTaken(live.databaseFile) { try live.refuseOwnFolder(Path.parent(of: path), for: path) }
    }

    package func run(
        in scratch: String, progress: @escaping (String) -> Void = { _ in }, tell: @escaping (String) -> Void
    )
        throws -> Result
    {
        if !isPiped, !Path.isTaken(file) { try? Self.forgetCopy(at: given, of: live) }
        if !isPiped { try checkSpace(in: scratch) }
        removeLeftovers(in: scratch)
        guard let folder = TemporaryPath.makeFolder(scratch + "/kmsd-test-"), let lock = FileLock(folder: folder) else {
            throw StartError(cannot: "create a directory in \(scratch)", errno)
        }
        _ = lock.take(waiting: true)
        defer { lock.holding { _ = try? FileManager.default.removeItem(atPath: folder) } }
        let source = isPiped ? try receive(into: folder) : file
        let backup = BackupFile(source)
        let id = try readLive { try $0.read(DataStore.masterKeyID) } ?? nil
        let restored = try restore(
            source, in: folder, isCurrent: id != nil && backup?.content.masterKeyID == id, progress, tell)
        guard let id else { return Result(restored: restored, masterKey: .notCompared, isContinued: false) }
        guard try restored.masterKey.id(in: ProcessContext.get()) == id else {
            return Result(restored: restored, masterKey: .other, isContinued: false)
        }
        try TestedMasterKey(in: live).record(id: id, isElsewhere: isKeyElsewhere)
        if Path.link(at: live.masterKeyFile) == nil, KeyFolder.id(ofFile: live.masterKeyFile) == id {
            KeyFolder(of: live).takeKey(from: live, isTested: true, tell: tell)
        }
        guard let backup, try readLive({ try backup.isContinued(by: $0) }) == true else {
            try Self.forgetCopy(at: given, of: live)
            return Result(restored: restored, masterKey: .current, isContinued: false)
        }
        if isElsewhere { try BackupStatus.update(in: live) { $0.record(.init(of: backup, at: file, environment)) } }
        return Result(restored: restored, masterKey: .current, isContinued: true)
    }

    /// A killed test has left a whole database. A running one holds its folder's lock before it writes there.
    private func removeLeftovers(in scratch: String) {
        for name in (try? GivenFile.names(inFolder: scratch)) ?? []
        where name.hasPrefix("kmsd-test-") && name.count == "kmsd-test-XXXXXX".count {
            let path = "\(scratch)/\(name)"
            var status = stat()
            guard let lock = FileLock(folder: path, followsLink: false), lock.take() == .taken,
                fstat(lock.descriptor, &status) == 0, status.st_uid == geteuid(),
                (try? GivenFile.names(inFolder: path))?.contains(where: { $0.hasPrefix("data") || $0 == "piped" })
                    == true
            else { continue }
            try? FileManager.default.removeItem(atPath: path)
        }
    }

    /// Status must not go on trusting what has failed.
    ///
    /// - Parameter isCurrent: the backup is sealed under the live master key.
    private func restore(
        _ source: String, in folder: String, isCurrent: Bool, _ progress: @escaping (String) -> Void,
        _ tell: @escaping (String) -> Void
    ) throws -> Restoration.Result {
        var restoration = Restoration(of: source, to: DataDirectory(folder + "/data"), masterKey: masterKey)
        restoration.tested = live
        restoration.environment = environment
        do {
            return try restoration.run(progress: progress, tell: tell)
        } catch let refusal as RestoreKeys.Refusal {
            if isCurrent { try? TestedMasterKey(in: live).forget() }
            throw refusal.reason
        } catch let error as StartError where error.cause == .data {
            try? Self.forgetCopy(at: given, of: live)
            throw isPiped ? StartError(error.description.replacing(source, with: "standard input"), .data) : error
        }
    }

    /// Ends status's trust in the copy that is this file, or in this folder.
    private static func forgetCopy(at path: String, of live: DataDirectory) throws {
        guard let file = BackupStatus.current(in: live).copy?.file else { return }
        let places = file == "-" ? [file] : [file, Path.parent(of: file)]
        let isSame = FileIdentity(of: path).map(places.map(FileIdentity.init).contains) == true
        guard isSame || places.contains(path == "-" ? path : DataDirectory(path).absolutePath) else { return }
        try BackupStatus.update(in: live) { $0.copy = nil }
    }

    private var isPiped: Bool { file == "-" }

    /// Whether the backup would survive the data's disk. Of a pipe, only the operator knows where it begins.
    package var isElsewhere: Bool {
        guard isPiped else { return environment.survives(file, live.databaseFile) }
        return lseek(STDIN_FILENO, 0, SEEK_CUR) < 0 || environment.survives("/dev/stdin", live.databaseFile)
    }

    /// The same for the copy of the master key, which must also survive kmsd's own key. A variable is like a pipe.
    package var isKeyElsewhere: Bool {
        guard let copy = masterKey.file, masterKey.piped == nil else { return true }
        return [live.databaseFile, KeyFolder(of: live).path].allSatisfy { environment.survives(copy, $0) }
    }

    private func receive(into folder: String) throws -> String {
        guard isatty(STDIN_FILENO) == 0 else {
            throw StartError("standard input is a terminal; pipe a backup into it", .usage)
        }
        let path = folder + "/piped"
        let descriptor = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
        defer { close(descriptor) }
        var bytes = 0
        try BackupMAC.forEachPart(from: STDIN_FILENO, named: "standard input") { part in
            bytes += part.count
            // The restore needs as much again.
            try requireSpace(for: bytes, in: folder)
            guard writeAll(part, to: descriptor) else { throw StartError(cannot: "write \(path)", errno) }
        }
        return path
    }

    /// A full disk would stop the live KMS from signing.
    private func checkSpace(in scratch: String) throws(StartError) {
        var status = stat()
        guard stat(file, &status) == 0 else { throw StartError(cannot: "read the backup \(file)", errno) }
        try requireSpace(for: Int(status.st_size), in: scratch)
    }

    private func requireSpace(for bytes: Int, in scratch: String) throws(StartError) {
        let missing = BackupSpace(in: scratch, for: live).shortfall(for: bytes)
        guard missing == 0 else {
            throw StartError(
                "the test needs \(missing / 1_000_000 + 1) MB more in \(scratch); name another disk with --scratch",
                .inputOutput)
        }
    }

    /// Returns nil if there is no live KMS.
    private func readLive<Value>(_ body: (DatabaseQueue) throws -> Value) throws -> Value? {
        if access(live.databaseFile, F_OK) != 0, errno == ENOENT { return nil }
        let database = try KMSDatabase.openWithoutTrace(live.databaseFile)
        defer { try? database.close() }
        return try body(database)
    }
}
