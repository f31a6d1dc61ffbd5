package import FortanixAPI
package import GRDB
internal import KMSModel

package enum GroupStore {
    /// - Throws: `KMSError` 409 when the account has a group of that name.
    package static func insert(_ group: Group, in db: Database) throws {
        guard try find(name: group.name, account: group.acctID, in: db) == nil else {
            throw KMSError.conflict("group already exists")
        }
        try db.execute(
            sql: """
                INSERT INTO "group" (group_id, acct_id, name, description, created_at, creator, approval_policy)
                VALUES (?, ?, ?, ?, ?, ?, ?)
                """,
            arguments: [
                group.groupID, group.acctID, group.name, group.description, group.createdAt?.seconds ?? 0,
                group.creator?.user ?? "", try policyJSON(group),
            ])
    }

    package static func update(_ group: Group, in db: Database) throws {
        if let other = try find(name: group.name, account: group.acctID, in: db), other.groupID != group.groupID {
            throw KMSError.conflict("group already exists")
        }
        try db.execute(
            sql: "UPDATE \"group\" SET name = ?, description = ?, approval_policy = ? WHERE group_id = ?",
            arguments: [group.name, group.description, try policyJSON(group), group.groupID])
    }

    /// - Throws: `KMSError` 409 while the group holds objects, apps or plugins.
    package static func delete(_ id: String, in db: Database) throws {
        let inGroup = "SELECT count(*) FROM sobject WHERE group_id = ?"
        let objects = try Int.fetchOne(db, sql: "\(inGroup) AND \(DeletionSchedule.isNotDeleted)", arguments: [id]) ?? 0
        let apps = try Int.fetchOne(db, sql: "SELECT count(*) FROM app_group WHERE group_id = ?", arguments: [id]) ?? 0
        let plugins = try PluginStore.count(inGroup: id, in: db)
        guard objects == 0, apps == 0, plugins == 0 else {
            throw KMSError.conflict(
                "The group is in use by \(objects) security object(s), \(apps) app(s) and \(plugins) plugin(s); "
                    + "delete them first")
        }
        let deleted = try Int.fetchOne(db, sql: inGroup, arguments: [id]) ?? 0
        guard deleted == 0 else {
            throw KMSError.conflict(
                "The group has \(deleted) deleted object(s) that can still be restored; wait until they are erased, "
                    + "or find them with `kmsctl key list --deleted` and erase them with `kmsctl key delete --now`")
        }
        try db.execute(sql: "DELETE FROM \"group\" WHERE group_id = ?", arguments: [id])
    }

    package static func find(id: String, account: String, in db: Database) throws -> Group? {
        try RowMACs.check(id, .group, in: db)
        let statement = try db.cachedStatement(sql: "SELECT * FROM \"group\" WHERE group_id = ? AND acct_id = ?")
        return try Row.fetchOne(statement, arguments: [id, account]).map { try group($0) }
    }

    package static func find(name: String, account: String, in db: Database) throws -> Group? {
        try Row.fetchOne(
            db, sql: "SELECT * FROM \"group\" WHERE name = ? AND acct_id = ?", arguments: [name, account]
        ).map { try group($0) }
    }

    /// Of the groups whose objects need approvals, in all accounts, by the group's id.
    static func policies(in db: Database) throws -> [String: ApprovalPolicy] {
        let groups = try Row.fetchAll(db, sql: "SELECT * FROM \"group\" WHERE approval_policy IS NOT NULL").map(group)
        return groups.reduce(into: [:]) { $0[$1.groupID] = $1.approvalPolicy }
    }

    /// Ids and names of the groups of a list.
    ///
    /// - Parameter body: answers whether it wants another one.
    package static func forEach(
        _ range: ListRange, _ filter: ListFilter?, account: String, in db: Database,
        _ body: (_ id: String, _ name: String) -> Bool
    ) throws {
        let condition = ListFilter.and(filter)
        let clause = range.clause(id: "group_id", name: "name")
        let rows = try Row.fetchCursor(
            db, sql: "SELECT group_id, name FROM \"group\" WHERE acct_id = ?" + condition.sql + clause.sql,
            arguments: [account] + condition.arguments + clause.arguments)
        while let row = try rows.next(), body(row[0], row[1]) {}
    }

    /// How many objects that are not destroyed and how many apps somebody sees in a group.
    ///
    /// - Parameter scope: of the apps.
    package static func count(
        in group: String, account: String, _ scope: AppQuery.Scope, in db: Database
    ) throws -> (objects: Int, apps: Int) {
        func count(_ sql: String, _ arguments: StatementArguments) throws -> Int {
            try Int.fetchOne(try db.cachedStatement(sql: sql), arguments: arguments) ?? 0
        }
        var objects = KeyQuery(account: account, groups: nil)
        objects.groupID = group
        let ofObjects = try KeyStore.countStatement(objects)
        let ofApps = try AppStore.countStatement(AppQuery(account: account, scope: scope, group: group))
        return (try count(ofObjects.sql, ofObjects.arguments), try count(ofApps.sql, ofApps.arguments))
    }

    package static func ids(account: String, in db: Database) throws -> [String] {
        try String.fetchAll(db, sql: "SELECT group_id FROM \"group\" WHERE acct_id = ?", arguments: [account])
    }

    private static func policyJSON(_ group: Group) throws -> String? {
        try group.approvalPolicy.map { try StoredJSON.text($0) }
    }

    private static func group(_ row: Row) throws -> Group {
        var group = Group(
            groupID: row["group_id"], name: row["name"], description: row["description"], acctID: row["acct_id"],
            createdAt: Timestamp(seconds: row["created_at"]))
        group.creator = Creator(user: row["creator"])
        // One that cannot be read is an error: without it the group would be unprotected.
        group.approvalPolicy = try (row["approval_policy"] as String?).map {
            try StoredJSON.value(ApprovalPolicy.self, $0)
        }
        return group
    }
}
