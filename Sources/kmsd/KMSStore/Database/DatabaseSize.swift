package import GRDB

/// The pages of the database.
package struct DatabaseSize {
    /// In bytes.
    package let page: Int
    package let pages: Int
    /// Of these, for records to come.
    let free: Int
    /// Whether free ones can be given back to the disk.
    let canShrink: Bool

    var usedBytes: Int { (pages - free) * page }
    package var freeBytes: Int { free * page }

    package init(_ db: Database) throws {
        func value(_ name: String) throws -> Int { try Int.fetchOne(db, sql: "PRAGMA \(name)") ?? 0 }
        page = max(512, try value("page_size"))
        pages = try value("page_count")
        free = try value("freelist_count")
        canShrink = try value("auto_vacuum") == 2
    }
}
