// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSStore
internal import KMSSupport

/// What a machine still knows of a KMS's revocations: from the files beside its backups, and from its earlier data.
struct LaterRevocations {
    private(set) var entries: [Revocations.Entry] = []
    /// What could not be read, so that a revocation may be missing.
    private(set) var gaps: [String] = []
    /// Whether the entries include those of the directory's own database.
    private(set) var hasReadData: Bool = false

    init(of directory: DataDirectory, backup: String, _ keys: StoreKeys) {
        let beside = RevocationFile(of: directory, keys, in: Path.parent(of: backup))
        add(beside, keys.revocations, beside.lines)
        let own = RevocationFile(of: directory, keys)
        let besideID = FileIdentity(of: beside.path)
        add(own, keys.revocations) {
            try directory.backups.withTimeout {
                FileIdentity(of: own.path) == besideID && besideID != nil ? [] : try own.lines()
            }
        }
        for earlier in [directory] + directory.replaced where Path.isTaken(earlier.databaseFile) {
            do {
                let lines = try KMSDatabase.read(earlier) { db in try Revocations.lines(in: db) }
                entries += lines.compactMap(keys.revocations.entry)
                if earlier.path == directory.path { hasReadData = true }
            } catch {
                // The file beside the backups has the same entries.
                if entries.isEmpty { gaps.append("\(earlier.databaseFile) is damaged") }
            }
        }
    }

    private mutating func add(_ file: RevocationFile, _ revocations: Revocations, _ read: () throws -> [String]) {
        do {
            let lines = try read()
            let intact = lines.compactMap(revocations.entry)
            entries += intact
            if intact.count < lines.count {
                gaps.append("\(file.path) has \(lines.count - intact.count) damaged lines")
            }
        } catch {
            gaps.append("\(error)")
        }
    }
}
