// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import Glibc
internal import KMSSupport

/// The file with the ID of the master key whose copy has last restored a backup.
///
/// No backup has this file, so a restore ends the proof, as a rotation does.
package struct TestedMasterKey {
    private let directory: DataDirectory
    private var path: String { directory.path + "/backup.tested" }

    package init(in directory: DataDirectory) { self.directory = directory }

    /// Whether the tested key is the one that the database is sealed under. An unreadable file proves nothing.
    package func isCurrent(in db: Database) throws -> Bool {
        guard let id = try SettingStore.value(.masterKeyID, in: db) else { return false }
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
        guard descriptor >= 0 else { return false }
        defer { close(descriptor) }
        var bytes = [UInt8](repeating: 0, count: id.count + 1)
        return read(descriptor, &bytes, id.count + 1) == id.count && bytes.starts(with: id)
    }

    package func record(id: String) throws(StartError) {
        try forget()
        try directory.write(Secret(id), to: path, mode: 0o600)
    }

    package func forget() throws(StartError) {
        guard unlink(path) == 0 || errno == ENOENT else { throw StartError(cannot: "delete \(path)", errno) }
    }
}
