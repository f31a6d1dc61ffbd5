// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import Glibc
internal import KMSStore
internal import Logging

/// Checks all rows whenever another program has written to the database. A row's own MAC, which is checked when the row is
/// loaded, cannot show that a row is missing or old.
struct EditWatch {
    private let core: KMSCore
    private let logger: Logger
    private let versionAtStart: Int?

    init(core: KMSCore, logger: Logger) {
        (self.core, self.logger) = (core, logger)
        versionAtStart = try? core.pool.writeWithoutTransaction(Self.version)
    }

    /// On the writing connection, this changes only with the commits of other programs.
    @Sendable private static func version(_ db: Database) throws -> Int? {
        try Int.fetchOne(db.cachedStatement(sql: "PRAGMA data_version"))
    }

    func run() async {
        var checked = versionAtStart
        while (try? await Task.sleep(for: .seconds(1))) != nil {
            guard let version = try? await core.pool.writeWithoutTransaction(Self.version), version != checked else {
                continue
            }
            do {
                try await core.pool.read { [core] db in try core.rows.refuseEdits(in: db) }
                checked = version
            } catch let error as StartError {
                // As after `kill -9`, everything that was answered is stored.
                logger.critical("stopped, because \(error)")
                _exit(error.cause.rawValue)
            } catch {
                // The next check repeats one that could not read the database.
            }
        }
    }
}
