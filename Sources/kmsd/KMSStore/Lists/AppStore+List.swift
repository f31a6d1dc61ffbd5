package import GRDB

/// What a list of apps asks for.
package struct AppQuery: Sendable {
    /// Which apps somebody sees (`Policy.visibleApps`).
    package enum Scope: Sendable {
        case all
        case one(String)
        case ofGroups([String])
    }

    package var account: String
    package var scope: Scope
    package var group: String?
    package var role: String?
    package var filter: ListFilter?

    package init(account: String, scope: Scope, group: String?, role: String? = nil, filter: ListFilter? = nil) {
        (self.account, self.scope, self.group, self.role, self.filter) = (account, scope, group, role, filter)
    }

    fileprivate var condition: (sql: String, arguments: StatementArguments) {
        get throws {
            // SQLite's plus for "no index for this column": that of the account has all apps, those of a group are few.
            var sql = "+acct_id = ?"
            if case .all = scope, group == nil { sql = "acct_id = ?" }
            var arguments: StatementArguments = [account]
            func add(_ condition: String, _ more: StatementArguments) {
                sql += " AND " + condition
                arguments += more
            }
            func hasGroup(_ condition: String) -> String {
                "app_id IN (SELECT app_id FROM app_group WHERE group_id \(condition))"
            }
            switch scope {
            case .all: break
            case .one(let id): add("app_id = ?", [id])
            case .ofGroups(let groups):
                add(hasGroup("IN (SELECT value FROM json_each(?))"), [try AppStore.json(groups)])
            }
            if let group { add(hasGroup("= ?"), [group]) }
            if let role { add("role = ?", [role]) }
            if let filter { add(filter.condition, StatementArguments(filter.arguments)) }
            return (sql, arguments)
        }
    }
}

extension AppStore {
    /// Ids and names of the apps of a list: with all that an app may do, a thousand would take ten times as long.
    ///
    /// - Parameter body: answers whether it wants another one.
    package static func forEach(
        _ query: AppQuery, _ range: ListRange, in db: Database, _ body: (_ id: String, _ name: String) -> Bool
    ) throws {
        let condition = try query.condition
        let clause = range.clause(id: "app_id", name: "name")
        let rows = try Row.fetchCursor(
            db, sql: "SELECT app_id, name FROM app WHERE " + condition.sql + clause.sql,
            arguments: condition.arguments + clause.arguments)
        while let row = try rows.next(), body(row[0], row[1]) {}
    }

    static func countStatement(_ query: AppQuery) throws -> (sql: String, arguments: StatementArguments) {
        let condition = try query.condition
        return ("SELECT count(*) FROM app WHERE " + condition.sql, condition.arguments)
    }
}
