// SPDX-License-Identifier: Apache-2.0
package import GRDB

/// Keeps the versions of a rotated key linked while one of them is deleted or restored.
///
/// Its functions return the IDs whose cached objects are now stale.
package enum VersionLinks {
    private struct Version {
        let kid: String
        /// Grows with each new object.
        let position: Int64
        let older: String?
        let newer: String?

        init?(_ kid: String?, in db: Database) throws {
            let sql = """
                SELECT rowid, json_extract(attributes, '$.links.replaced'), json_extract(attributes, '$.links.replacement')
                FROM sobject WHERE kid = ?
                """
            guard let kid, let row = try Row.fetchOne(db, sql: sql, arguments: [kid]) else { return nil }
            (self.kid, position, older, newer) = (kid, row[0], row[1], row[2])
        }
    }

    /// Links a version's neighbors to each other. Its own links stay.
    package static func bypass(_ kid: String, in db: Database) throws -> [String] {
        guard let version = try Version(kid, in: db), let older = version.older, let newer = version.newer,
            older != newer
        else { return [] }
        try link("replacement", of: older, from: kid, to: newer, in: db)
        try link("replaced", of: newer, from: kid, to: older, in: db)
        return [older, newer]
    }

    /// Undoes `bypass`, also if other versions were deleted or restored meanwhile.
    package static func reinsert(_ kid: String, in db: Database) throws -> [String] {
        guard let version = try Version(kid, in: db), let oldOlder = version.older, let oldNewer = version.newer,
            var newer = try Version(oldNewer, in: db)
        else { return [] }
        // A replacement can make the links circular.
        var seen: Set<String> = [kid, newer.kid]
        while let next = try Version(newer.newer, in: db), next.older != newer.kid, seen.insert(next.kid).inserted {
            newer = next
        }
        while let next = try Version(newer.older, in: db), next.position > version.position, next.older != nil,
            seen.insert(next.kid).inserted
        {
            newer = next
        }
        guard let older = newer.older, older != kid else { return [] }
        try link("replacement", of: older, from: newer.kid, to: kid, in: db)
        try link("replaced", of: newer.kid, from: older, to: kid, in: db)
        try link("replaced", of: kid, from: oldOlder, to: older, in: db)
        try link("replacement", of: kid, from: oldNewer, to: newer.kid, in: db)
        return [older, newer.kid]
    }

    private static func link(_ name: String, of kid: String, from old: String, to new: String, in db: Database) throws {
        try db.execute(
            sql:
                "UPDATE sobject SET attributes = json_set(attributes, ?1, ?2) WHERE kid = ?3 AND json_extract(attributes, ?1) = ?4",
            arguments: ["$.links.\(name)", new, kid, old])
    }
}
