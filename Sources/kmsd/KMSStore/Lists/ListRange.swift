internal import GRDB

/// What a list of groups, apps, users or plugins has to read: in the order of the list, from where the page begins.
package struct ListRange: Sendable {
    /// What the most entries of a list are, unless the API has another number for it.
    package static var longestPage: Int { 1000 }

    /// Else by name.
    package var isByID = false
    /// Sorts by last use first. Only apps support it, and `start` does not apply.
    package var isByLastUse: Bool = false
    package var isDescending = false
    /// Exclusive: name, or id, of the last item of the page before.
    package var start: String?
    /// Only the item of this name.
    package var name: String?

    package init() {}

    /// For the end of a statement that has a WHERE.
    ///
    /// - Parameters: the columns.
    func clause(id: String, name nameColumn: String) -> (sql: String, arguments: StatementArguments) {
        let column = isByID ? id : nameColumn
        var sql = ""
        var arguments: StatementArguments = []
        if let name {
            sql += " AND \(nameColumn) = ?"
            arguments += [name]
        }
        if let start {
            sql += " AND \(column) \(isDescending ? "<" : ">") ?"
            arguments += [start]
        }
        let order = (isByLastUse ? [UsageStore.lastUseOfApp, column] : [column]).map {
            $0 + (isDescending ? " DESC" : " ASC")
        }
        return (sql + " ORDER BY " + order.joined(separator: ", "), arguments)
    }
}
