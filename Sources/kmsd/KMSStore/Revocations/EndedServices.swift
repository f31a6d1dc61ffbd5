// SPDX-License-Identifier: Apache-2.0
package import GRDB

/// The derived credentials that have ended. Each is a revocation, so that no restore brings it back.
package enum EndedServices {
    /// The limit for one app. Its holder must not be able to fill the disk.
    package static var limit: Int { 1_000 }

    package static func contains(_ id: String, ofApp app: String, in db: Database) throws -> Bool {
        try count(prefix(app) + id, in: db) > 0
    }

    /// - Parameter id: a UUID.
    /// - Throws: `KMSError` 409 at the limit.
    package static func add(_ id: String, ofApp app: String, in db: Database) throws {
        guard try count(prefix(app) + "*", in: db) < limit else {
            throw KMSError.conflict(
                "The app has ended \(limit) credentials of services; remove this server, and add it again")
        }
        try Revocations.note(.service, "\(app) \(id)", in: db)
    }

    private static func prefix(_ app: String) -> String { "\(Access.Kind.service.rawValue) \(app) " }

    private static func count(_ pattern: String, in db: Database) throws -> Int {
        try Int.fetchOne(db, sql: "SELECT count(*) FROM revocation WHERE subject GLOB ?", arguments: [pattern]) ?? 0
    }
}
