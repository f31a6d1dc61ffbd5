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

    package enum Standing {
        case untested
        /// The tested copy is not known to survive kmsd's disk.
        case tested
        case elsewhere
    }

    /// Follows the ID if the tested copy of the key is on another disk.
    private static var elsewhere: String { "key-elsewhere" }

    /// An unreadable file proves nothing.
    private var content: [UInt8] { (try? GivenFile(path: path, limit: 256).bytes) ?? [] }

    /// The standing of the key that the database is sealed under.
    package func standing(in db: Database) throws -> Standing {
        let words = String(decoding: content, as: UTF8.self).split(separator: " ").map(String.init)
        guard let id = try DataStore.masterKeyID(in: db), words.first == id else { return .untested }
        return words.contains(Self.elsewhere) ? .elsewhere : .tested
    }

    /// Since when the key is untested: its creation or restore wrote the backups' key, and `forget` emptied this file.
    package var lastChange: Timestamp {
        let times = [path, BackupKey.path(in: directory)].map { file in
            var status = stat()
            return stat(file, &status) == 0 ? Int64(status.st_mtim.tv_sec) : 0
        }
        return Timestamp(seconds: times.max() ?? 0)
    }

    /// - Parameter isElsewhere: the tested copy would survive kmsd's disk. Another copy does not end that proof.
    package func record(id: String, isElsewhere: Bool) throws(StartError) {
        let proven = "\(id) \(Self.elsewhere)"
        guard content != Array(proven.utf8) else { return }
        try directory.writeAtomically(Secret(isElsewhere ? proven : id), to: path, overwrites: true)
    }

    package func forget() throws(StartError) {
        guard !content.isEmpty else { return }
        try directory.writeAtomically(Secret(""), to: path, overwrites: true)
    }
}
