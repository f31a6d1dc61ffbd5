// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import Glibc
package import KMSModel
internal import KMSSupport

/// The file with the ID of the master key whose copy has last restored a backup.
///
/// No backup has this file, so a restore ends the proof, as a rotation does.
package struct TestedMasterKey: Sendable {
    private let directory: DataDirectory
    private var path: String { directory.path + "/backup.tested" }

    package init(in directory: DataDirectory) { self.directory = directory }

    /// Follows the ID if a backup from another disk has passed.
    private static var elsewhere: [UInt8] { Array(" elsewhere".utf8) }

    /// An unreadable file proves nothing.
    private var content: [UInt8] { (try? GivenFile(path: path, limit: 256).bytes) ?? [] }

    /// Whether the tested key is the one that the database is sealed under.
    package func isCurrent(in db: Database) throws -> Bool {
        guard let id = try SettingStore.value(.masterKeyID, in: db) else { return false }
        return [id, id + Self.elsewhere].contains(content)
    }

    package var hasBackupElsewhere: Bool { content.reversed().starts(with: Self.elsewhere.reversed()) }

    /// Since when the key is untested: its creation or restore wrote the backups' key, and `forget` emptied this file.
    package var lastChange: Timestamp {
        let times = [path, BackupKey.path(in: directory)].map { file in
            var status = stat()
            return stat(file, &status) == 0 ? Int64(status.st_mtim.tv_sec) : 0
        }
        return Timestamp(seconds: times.max() ?? 0)
    }

    /// - Parameter isElsewhere: the tested backup would survive the data's disk.
    package func record(id: String, isElsewhere: Bool) throws(StartError) {
        let suffix = isElsewhere || hasBackupElsewhere ? Self.elsewhere : []
        try directory.writeAtomically(Secret(Array(id.utf8) + suffix), to: path, overwrites: true)
    }

    package func forget() throws(StartError) {
        guard !content.isEmpty else { return }
        try directory.writeAtomically(Secret(""), to: path, overwrites: true)
    }
}
