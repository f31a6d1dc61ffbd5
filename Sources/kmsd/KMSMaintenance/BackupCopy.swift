// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSModel
package import KMSStore
internal import KMSSupport

/// `kmsd backup --copy-to`: copies the latest backup to another disk, and tests what a restore from there would take.
package struct BackupCopy {
    package struct Result: Sendable {
        package let choice: BackupChoice
        /// When that backup began, in Unix time.
        package let time: Int64
        /// The backups there that an earlier master key still opens.
        package let oldKeyFiles: [String]
    }

    private let directory: DataDirectory
    private let folder: String
    private let masterKey: MasterKey
    private let environment: BackupEnvironment

    package init(of directory: DataDirectory, to folder: String, masterKey: MasterKey, _ environment: BackupEnvironment)
    {
        self.directory = directory
        self.folder = DataDirectory(folder).absolutePath
        self.masterKey = masterKey
        self.environment = environment
    }

    /// - Parameters:
    ///   - onPrune: called with each backup that is deleted to free up space.
    ///   - backUp: writes a backup into kmsd's own folder, or into the given file.
    package func run(onPrune: (String) -> Void = { _ in }, backUp: (String?) throws -> Void) throws -> Result {
        do {
            try checkFolder()
            let source = try freshSource(backUp)
            return try BackupRetention.locking(folder) { try test(after: copyLatest(from: source, onPrune)) }
        } catch {
            Self.recordFailure(of: directory, to: folder, environment)
            throw error
        }
    }

    /// Returns the folder that has a current backup. If kmsd's own folder fails, the keys must still leave the machine.
    private func freshSource(_ backUp: (String?) throws -> Void) throws -> String {
        let own = directory.backups
        do {
            _ = try own.withTimeout(seconds: 20) { try BackupFolder.files(in: own.path) }
            var schedule = BackupSchedule(of: directory, masterKey: masterKey, environment)
            if try schedule.isDue(at: environment.now()) { try backUp(nil) }
            return own.path
        } catch let error as StartError where error.cause != .data {
            try backUp(BackupFolder.file(in: folder, at: environment.now()))
            try BackupStatus.update(in: directory) { $0.hasFailed = true }
            return folder
        }
    }

    package static func recordFailure(of directory: DataDirectory, to folder: String, _ environment: BackupEnvironment)
    {
        let place = DataDirectory(folder).absolutePath
        try? BackupStatus.update(in: directory) { $0.recordFailure(ofCopyTo: place, at: environment.now().seconds) }
    }

    private func checkFolder() throws(StartError) {
        guard access(folder + "/.", W_OK) == 0 else { throw StartError(cannot: "write into \(folder)", errno) }
        guard environment.survives(folder, directory.databaseFile) else {
            throw StartError(
                "\(folder) would be lost with kmsd's data, so nothing was copied; mount another disk or machine there",
                .cannotCreate)
        }
        guard !Path.isTaken(DataDirectory(folder).masterKeyFile) else {
            throw StartError(
                "\(folder) has a master key, which would open the backups; keep the two apart", .cannotCreate)
        }
    }

    /// While a slow disk takes its time, the server can supersede the source.
    private func copyLatest(from source: String, _ onPrune: (String) -> Void) throws -> BackupUpkeep.Result {
        do {
            return try copy(from: source, onPrune)
        } catch let error as StartError where error.cause == .noInput {
            return try copy(from: source, onPrune)
        }
    }

    /// Beside a damaged backup, the last accepted one is needed too.
    private func copy(from source: String, _ onPrune: (String) -> Void) throws -> BackupUpkeep.Result {
        let key = try BackupKey(masterKey)
        let id = try masterKey.id(in: ProcessContext.get())
        let checked = try BackupRetention(in: source, of: directory, environment).own
            .filter { $0.verdict != nil && $0.content.masterKeyID == id }
        guard let latest = checked.first else {
            throw StartError(
                "\(source) has no checked backup; start kmsd once, and try again", .noInput)
        }
        if let foreign = try BackupFile.all(in: folder).backups.first(where: {
            !$0.content.isOfSameKMS(as: latest.content)
        }) {
            throw StartError(
                "\(foreign.path) is a backup of another KMS, so nothing was copied; give each KMS its own folder",
                .cannotCreate)
        }
        for backup in [checked.first { $0.verdict?.isAccepted == true }, latest].compactMap(\.self) {
            let target = place(for: backup)
            let present = BackupFile(target)
            if let present, present.content == backup.content, try present.isAuthentic(under: key) { continue }
            // With a wrong clock, another history can have a backup of the same name.
            if let present, (try? present.isContinued(by: KMSDatabase.openForReading(backup.path))) != true {
                throw StartError("\(target) is another backup with the same name; move it elsewhere", .cannotCreate)
            }
            try makeRoom(for: FileStamp(of: backup.path)?.size ?? 0, key, onPrune)
            try BackupMAC.copy(backup.path, to: target, under: key)
        }
        return try BackupUpkeep(folder: folder, directory: directory, masterKey: masterKey, environment: environment)
            .run(after: latest)
    }

    /// The backup's own name, unless a copy under another master key has it: the saved key may open only that one.
    private func place(for backup: BackupFile) -> String {
        var path = "\(folder)/\(backup.path.split(separator: "/").last ?? "")"
        var time = backup.time
        while let present = BackupFile(path), present.content.masterKeyID != backup.content.masterKeyID {
            time += 1
            path = BackupFolder.file(in: folder, at: Timestamp(seconds: time))
        }
        return path
    }

    private func makeRoom(for bytes: Int, _ key: BackupKey, _ onPrune: (String) -> Void) throws {
        let space = BackupSpace(in: folder, for: directory)
        guard space.shortfall(for: bytes) > 0 else { return }
        let retention = try BackupRetention(in: folder, of: directory, isCopy: true, environment)
        guard let keeper = retention.lastIntact(under: key) else { return }
        try retention.prune(before: keeper, toFit: bytes, in: space, onDelete: onPrune)
    }

    /// The MAC shows that these are the bytes that the restore's checks have accepted.
    private func test(after upkeep: BackupUpkeep.Result) throws -> Result {
        let choice = try BackupChoice(folder, of: directory)
        let live = try KMSDatabase.openWithoutTrace(directory.databaseFile)
        defer { try? live.close() }
        guard let backup = BackupFile(choice.file), try backup.isContinued(by: live) else {
            let others = try BackupFile.all(in: folder, orNamed: true).backups.filter {
                (try? $0.isContinued(by: live)) != true
            }
            throw StartError(
                "a restore from \(folder) would take \(choice.file), which the live data does not continue; move these "
                    + "files elsewhere: \(others.map(\.path.shellWord).joined(separator: " "))", .data)
        }
        guard backup.verdict != nil, try backup.isAuthentic(under: BackupKey(masterKey)) else {
            throw StartError(
                "a restore from \(folder) would take \(choice.file), which is damaged or was never checked; run kmsd "
                    + "backup, and try again", .data)
        }
        guard backup.verdict?.isAccepted == true else {
            throw StartError(
                "the latest backup was copied, but kmsd's data is damaged; kmsd backup has the remedy", .data)
        }
        if let file = upkeep.laterRevocations {
            throw StartError(
                "a restore from \(folder) would repeat revocations that this KMS lacks. If its machine was put back, copy "
                    + "\(file) into \(directory.backups.path), and kmsd repeats them; if a clone has written that file, delete it",
                .data)
        }
        var copy = BackupStatus.Copy(of: backup, at: backup.path, environment)
        let others = choice.otherEnds.filter { (try? $0.keys(missingIn: live)) != 0 }
        copy.unrelatedFiles = others.prefix(BackupStatus.maxFiles).map(\.path)
        copy.oldKeyFiles = Array(upkeep.oldKeyFiles.prefix(BackupStatus.maxFiles))
        try BackupStatus.update(in: directory) { $0.record(copy, copiedTo: folder) }
        return Result(choice: choice, time: backup.time, oldKeyFiles: upkeep.oldKeyFiles)
    }
}

extension BackupStatus.Copy {
    /// - Parameter path: "-" for a pipe.
    init(of backup: BackupFile, at path: String, _ environment: BackupEnvironment) {
        let file = path == "-" ? path : DataDirectory(path).absolutePath
        self.init(backup.content, time: backup.time, testedAt: environment.now().seconds, file: file)
    }
}
