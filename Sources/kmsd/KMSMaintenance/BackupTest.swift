// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
internal import Glibc
package import KMSStore
internal import KMSSupport

/// `kmsd test-backup`: a whole restore into a temporary directory, with the operator's copy of the master key.
package struct BackupTest {
    /// How that copy relates to the live KMS.
    package enum KeyStanding { case current, other, notCompared }

    package let file: String
    private let live: DataDirectory
    private let masterKey: MasterKeySource

    /// - Parameter file: nil for the newest automatic backup, and "-" for standard input.
    package init(of file: String?, live: DataDirectory, masterKey: MasterKeySource) throws {
        self.file = try OldBackups.file(named: file, of: live)
        self.live = live
        self.masterKey = masterKey
        if let path = masterKey.file, let copy = FileIdentity(of: path), copy == FileIdentity(of: live.masterKeyFile) {
            throw StartError(
                "\(path) is kmsd's own master key file, which would be lost with this machine; specify your copy",
                .usage)
        }
        if let path = masterKey.file { try live.refuseOwnFolder(Path.parent(of: path), for: path) }
    }

    package func run(
        in scratch: String, retentionProblem: @escaping @Sendable (DataDirectory) -> String?,
        progress: @escaping (String) -> Void, tell: @escaping (String) -> Void
    ) throws -> (restored: Restoration.Result, masterKey: KeyStanding) {
        if !isPiped { try checkSpace(in: scratch) }
        var template = Array((scratch + "/kmsd-test-XXXXXX").utf8CString)
        guard mkdtemp(&template) != nil else { throw StartError(cannot: "create a directory in \(scratch)", errno) }
        let folder = String(decoding: template.dropLast().map { UInt8(truncatingIfNeeded: $0) }, as: UTF8.self)
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let source = isPiped ? try receive(into: folder) : file
        var restoration = Restoration(of: source, to: DataDirectory(folder + "/data"), masterKey: masterKey)
        restoration.tested = live
        restoration.retentionProblem = retentionProblem
        let restored: Restoration.Result
        do {
            restored = try restoration.run(progress: progress, tell: tell)
        } catch let error as StartError where error.cause == .data {
            // Status must not go on calling a damaged backup ok.
            try? TestedMasterKey(in: live).forget()
            throw error
        }
        let standing = try standing(of: restored.masterKey)
        if standing == .current {
            try TestedMasterKey(in: live).record(
                id: restored.masterKey.id(in: ProcessContext.get()), isElsewhere: isElsewhere)
            KeyFolder(of: live).takeKeyOfDataDirectory(tested: restored.masterKey, tell: tell)
        }
        return (restored, standing)
    }

    private var isPiped: Bool { file == "-" }

    /// Whether the backup would survive the data's disk. Of a pipe, only the operator knows where it begins.
    package var isElsewhere: Bool {
        guard isPiped else { return live.isSurvived(by: file) }
        return lseek(STDIN_FILENO, 0, SEEK_CUR) < 0 || live.isSurvived(by: "/dev/stdin")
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

    private func standing(of key: MasterKey) throws -> KeyStanding {
        if access(live.databaseFile, F_OK) != 0, errno == ENOENT { return .notCompared }
        let database = try KMSDatabase.openWithoutTrace(live.databaseFile)
        defer { try? database.close() }
        guard let wanted = try database.read({ db in try SettingStore.value(.masterKeyID, in: db) }) else {
            return .notCompared
        }
        return try wanted == Array(key.id(in: ProcessContext.get()).utf8) ? .current : .other
    }
}
