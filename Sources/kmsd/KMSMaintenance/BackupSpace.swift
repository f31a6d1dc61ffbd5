// SPDX-License-Identifier: Apache-2.0
internal import KMSStore

/// The disk space that a backup may use. On the data directory's disk, it leaves headroom for the audit log.
struct BackupSpace {
    let folder: String
    /// The bytes that must stay free; 0 on another disk.
    private let headroom: Int

    init(in folder: String, for directory: DataDirectory) {
        self.folder = folder
        // Either may be a symbolic link to another disk.
        let paths = [directory.path, directory.databaseFile, ArchiveFolder(of: directory).path]
        headroom = paths.map { Self.headroom(in: folder, for: $0) }.max() ?? 0
    }

    private static func headroom(in folder: String, for path: String) -> Int {
        guard let data = DiskSpace(of: path), data.total > 0, DiskSpace.isShared(path, folder) else { return 0 }
        return min(max(data.total / 3, 24_000_000), 1_000_000_000)
    }

    /// The bytes that have to be freed before `bytes` can be written.
    func shortfall(for bytes: Int) -> Int {
        guard let space = DiskSpace(of: folder), space.total > 0 else { return 0 }
        return max(0, bytes + headroom - space.free)
    }

    /// Refuses to write into the headroom. On another disk, the attempt is harmless and may succeed with compression.
    func check(_ bytes: Int) throws(StartError) {
        guard headroom > 0, case let missing = shortfall(for: bytes), missing > 0 else { return }
        throw StartError(
            "no backup was created, because \(folder) is on kmsd's disk, where \(headroom / 1_000_000) MB must stay "
                + "free for signing; back up to another disk, or free up \(missing / 1_000_000 + 1) MB", .inputOutput)
    }
}
