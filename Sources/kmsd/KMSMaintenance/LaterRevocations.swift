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

    init(of directory: DataDirectory, backup: String, _ revocations: Revocations) {
        for folder in Set([directory.backups.path, Path.parent(of: backup)].map { Path.resolved($0) ?? $0 }) {
            let file = RevocationFile(of: directory, revocations, in: folder)
            do {
                let lines = try file.lines()
                let intact = lines.compactMap(revocations.entry)
                entries += intact
                if intact.count < lines.count {
                    gaps.append("\(file.path) has \(lines.count - intact.count) damaged lines")
                }
            } catch {
                gaps.append("\(error)")
            }
        }
        for earlier in [directory] + RestoreTarget.keptDirectories(of: directory)
        where Path.isTaken(earlier.databaseFile) {
            do {
                let database = try KMSDatabase.openWithoutTrace(earlier.databaseFile)
                defer { try? database.close() }
                entries += try database.read { db in try Revocations.lines(in: db) }.compactMap(revocations.entry)
                if earlier.path == directory.path { hasReadData = true }
            } catch {
                // The file beside the backups has the same entries.
                if entries.isEmpty { gaps.append("\(earlier.databaseFile) is damaged") }
            }
        }
    }
}
