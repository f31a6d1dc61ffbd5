// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import Glibc
internal import KMSSupport

/// The default retention limits of one data directory.
///
/// Only `kmsd init` chooses them. Limits in a package, an image or the program would begin to delete the records of an
/// existing directory after an upgrade.
package struct RetentionFile {
    package static var databaseMegabytes: Int { 1_000 }
    package static var archiveMegabytes: Int { 5_000 }
    package static var managementDays: Int { 3_653 }

    private let directory: DataDirectory

    package init(in directory: DataDirectory) { self.directory = directory }

    package var path: String { directory.path + "/retention.conf" }
    package var exists: Bool { access(path, F_OK) == 0 }

    /// Writes the file of a new directory, and records its limits as the current ones.
    package func create(in db: Database) throws {
        let text = """
            # Audit retention limits, written by kmsd init. kmsd.conf overrides them. See kmsd(8).
            # To remove a limit, delete its line and reload kmsd.

            # Above this database size, the oldest records move to compressed archives.
            audit.database_megabytes = \(Self.databaseMegabytes)
            # Above this total size, the oldest archives are deleted.
            audit.archive_megabytes = \(Self.archiveMegabytes)
            # Changes, exports, approvals and users' logins stay searchable this long, whatever the limits above.
            audit.management_days = \(Self.managementDays)

            """
        try directory.write(Secret(text), to: path, mode: 0o600)
        var limits = AuditRetention()
        limits.databaseMegabytes = Self.databaseMegabytes
        limits.archiveMegabytes = Self.archiveMegabytes
        limits.managementDays = Self.managementDays
        _ = try limits.store(in: db)
    }

    package func save(to backup: Database) throws {
        guard exists else { return try SettingStore.remove(.retentionFile, in: backup) }
        try SettingStore.set(.retentionFile, try content(), in: backup)
    }

    /// - Parameter isWanted: false restores the directory without limits.
    package func restore(from backup: Database, isWanted: Bool) throws {
        guard let content = try SettingStore.value(.retentionFile, in: backup) else { return }
        if isWanted { try directory.write(Secret(content), to: path, mode: 0o600) }
        try SettingStore.remove(.retentionFile, in: backup)
    }

    private func content() throws(StartError) -> [UInt8] {
        // Root may back up the service's directory, where a link could lead to any file of the machine.
        var status = stat()
        guard lstat(path, &status) == 0, status.st_mode & S_IFMT == S_IFREG else {
            throw StartError("\(path) is not a regular file; move its settings to kmsd.conf, and remove it")
        }
        do {
            return try GivenFile(path: path).bytes
        } catch {
            throw StartError("cannot read \(path): \(error.reason); correct or remove the file")
        }
    }
}
