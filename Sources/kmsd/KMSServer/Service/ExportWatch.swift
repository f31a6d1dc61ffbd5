// SPDX-License-Identifier: Apache-2.0
internal import GRDB
internal import KMSStore
package import Logging

/// Removes EXPORT from the keys whose `kmsd allow-export` has expired.
///
/// An export checks the expiry itself, so a full disk or a standby, where nothing is removed, does not extend it.
package struct ExportWatch: Sendable {
    private static var interval: Duration { .seconds(5) }
    /// Other writes wait for one batch.
    private static var batchSize: Int { 1_000 }

    private let core: KMSCore
    private let logger: Logger

    package init(core: KMSCore, logger: Logger) {
        self.core = core
        self.logger = logger
    }

    func run() async {
        var lastFailure: String?
        repeat {
            do {
                try await closeExpired()
                lastFailure = nil
            } catch {
                guard !Task.isCancelled, lastFailure != "\(error)" else { continue }
                lastFailure = "\(error)"
                logger.warning("cannot remove an expired EXPORT; retrying", metadata: ["reason": "\(error)"])
            }
        } while (try? await Task.sleep(for: Self.interval)) != nil
    }

    package func closeExpired() async throws {
        while try await core.pool.read({ db in try !AllowedExports(in: db).expired(in: db).isEmpty }) {
            let closed: [ExportStore.Key] = try await core.changeAll { db in
                var allowed: AllowedExports = try AllowedExports(in: db)
                let kids: ArraySlice<String> = try allowed.expired(in: db).prefix(Self.batchSize)
                let keys: [ExportStore.Key] = try ExportStore.exportable(among: kids, in: db)
                for key in keys { try ExportStore.setExportable(false, key, in: db) }
                for kid in kids { allowed.ends.removeValue(forKey: kid) }
                try allowed.store(in: db)
                return (keys, keys.map { $0.event("expired, which removed EXPORT from", isOpening: false) })
            }
            for key in closed { core.keys.forget(key.kid) }
        }
    }
}
