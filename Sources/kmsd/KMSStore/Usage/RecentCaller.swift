// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import GRDB
internal import KMSModel

/// An app or user that used an object. Unlike audit records, this information is never archived.
package struct RecentCaller: Encodable, Sendable {
    // The ID and the name are nil if the caller was deleted, or if the reader cannot see it.
    private var app: String?
    private var user: String?
    private var name: String?
    private var lastUse: Timestamp

    private enum CodingKeys: String, CodingKey {
        case app, user, name
        case lastUse = "lastused_at"
    }

    /// The object's last five callers, the most recent first.
    package static func list(of kid: String, for reader: Principal, in db: Database) throws -> [RecentCaller] {
        try Row.fetchAll(
            db,
            sql: "SELECT actor_id, max(last) FROM usage WHERE object_id = ? GROUP BY 1 ORDER BY 2 DESC, 1 LIMIT 5",
            arguments: [kid]
        ).map { row in
            var caller = RecentCaller(lastUse: Timestamp(seconds: row[1]))
            if let app = try AppStore.find(id: row[0], in: db), Policy.isVisible(app, to: reader) {
                (caller.app, caller.name) = (app.id, app.name)
            } else if let user = try UserStore.find(id: row[0], account: reader.acctID, in: db),
                Policy.isVisible(user, to: reader)
            {
                (caller.user, caller.name) = (user.id, user.email)
            }
            return caller
        }
    }
}
