// SPDX-License-Identifier: Apache-2.0
internal import GRDB
package import KMSModel
package import KMSStore
internal import KMSSupport

/// Decides when a KMS needs a backup: daily, and soon after a new key or a revocation. It only reads the backup folder.
package struct BackupSchedule: Sendable {
    /// The folder as it was last read.
    private struct Survey {
        let stamps: [String: FileStamp]
        let files: BackupRetention
        /// The latest backup with a verdict; nil if that one is no longer authentic.
        let latest: BackupFile?
        /// Whether a restore would pass over it, because a backup of another history continues it.
        let isOvertaken: Bool
        /// A test of the master key changes which backups can be re-encrypted.
        let keyTest: Timestamp
    }

    private let directory: DataDirectory
    private let masterKey: MasterKey
    private let environment: BackupEnvironment
    private var survey: Survey?
    /// The damage may have ended with a restore, so the first look asks for a new verdict.
    private var isFirstLook: Bool = true
    /// Some backups can never be re-encrypted, so that is asked for once.
    private var hasAskedToReseal: Bool = false

    package init(
        of directory: DataDirectory, masterKey: MasterKey, _ environment: BackupEnvironment = BackupEnvironment()
    ) {
        self.environment = environment
        self.directory = directory
        self.masterKey = masterKey
    }

    /// How long to wait after an attempt. Backups take a hundredth of the time, unless a new key would wait too long.
    package static func pause(after duration: Duration, hasFailed: Bool = false) -> Duration {
        min(max(duration * 100, .seconds(hasFailed ? 60 : 10)), .seconds(300))
    }

    /// Whether an earlier release has written the data, which that release could not open after its upgrade.
    package static func isUpgrade(_ directory: DataDirectory) -> Bool {
        // The start itself reports a database that cannot be read.
        (try? KMSDatabase.openForReading(directory.databaseFile).read(Migrations.all.hasCompletedMigrations)) == false
    }

    /// Also tells status which files need the operator.
    package mutating func isDue(at now: Timestamp = .now) throws -> Bool {
        let survey = try look()
        let database = try KMSDatabase.openWithoutTrace(directory.databaseFile)
        defer { try? database.close() }
        let live = try database.unsafeRead(BackupContent.init)
        publish(survey.files, live)
        defer { isFirstLook = false }
        if !hasAskedToReseal, survey.files.own.contains(where: { $0.content.hasEarlierKey(than: live) }) {
            hasAskedToReseal = true
            return true
        }
        guard let latest = survey.latest, (now.seconds - 86_400...now.seconds).contains(latest.time),
            BackupStatus.current(in: directory).lastSuccess > 0 || latest.verdict?.isAccepted == false,
            latest.verdict?.grade == .intact || !isFirstLook
        else { return true }
        let known = latest.content
        return known.lacksObject(of: live) || live.lastRevocation != known.lastRevocation
            || live.masterKeyID != known.masterKeyID || survey.isOvertaken && live.records > known.records
    }

    private mutating func look() throws -> Survey {
        let folder = directory.backups.path
        let stamps = try BackupFolder.files(in: folder).reduce(into: [:]) { $0[$1] = FileStamp(of: $1) }
        let keyTest = TestedMasterKey(in: directory).lastChange
        if let survey, survey.stamps == stamps, survey.keyTest == keyTest { return survey }
        let files = try BackupRetention(in: folder, of: directory, environment)
        let key = try BackupKey(masterKey)
        let latest = files.own.first { $0.verdict != nil }.flatMap {
            (try? $0.isAuthentic(under: key)) == true ? $0 : nil
        }
        let isOvertaken = files.others.contains { other in
            (try? latest?.isContinued(by: KMSDatabase.openForReading(other.path))) == true
        }
        let new = Survey(stamps: stamps, files: files, latest: latest, isOvertaken: isOvertaken, keyTest: keyTest)
        survey = new
        return new
    }

    /// A full data disk has its own finding.
    private func publish(_ files: BackupRetention, _ live: BackupContent) {
        let oldBackups = (files.own + files.others).filter { $0.content.hasEarlierKey(than: live) }.map(\.path)
        try? BackupStatus.update(in: directory) { status in
            status.unrelatedFiles = Array((files.others.map(\.path) + files.unreadable).prefix(BackupStatus.maxFiles))
            status.oldKeyFiles = Array(
                (Self.replacedData(of: directory, before: live) + oldBackups).prefix(BackupStatus.maxFiles))
        }
    }

    /// The data that restores have moved aside or left unfinished, and that an earlier master key opens.
    static func replacedData(of directory: DataDirectory, before live: BackupContent) -> [String] {
        (directory.replaced + RestoreTarget.leftovers(of: directory)).filter { data in
            (try? KMSDatabase.read(data, BackupContent.init))?.hasEarlierKey(than: live) == true
        }.map(\.path)
    }
}
