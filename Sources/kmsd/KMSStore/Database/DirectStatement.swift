internal import Foundation
package import GRDB
internal import GRDBSQLite

/// A statement that runs for each signature or has very many rows, with its values passed between SQLite and the caller as
/// they are: GRDB's conversions take several times as long as the statement. It is for transactions that GRDB began.
package struct DirectStatement {
    /// A row of a query, while that stands at it.
    struct Row {
        fileprivate let statement: OpaquePointer

        var columnCount: Int32 { sqlite3_column_count(statement) }

        func integer(_ column: Int32) -> Int64 { sqlite3_column_int64(statement, column) }

        /// Of a text or a blob, where SQLite has them.
        func bytes(_ column: Int32) -> UnsafeRawBufferPointer {
            guard let start = sqlite3_column_blob(statement, column) else { return .init(start: nil, count: 0) }
            return UnsafeRawBufferPointer(start: start, count: Int(sqlite3_column_bytes(statement, column)))
        }

        /// Empty for NULL.
        func text(_ column: Int32) -> String {
            sqlite3_column_text(statement, column).map { String(cString: $0) } ?? ""
        }
    }

    package enum Argument {
        case integer(Int64)
        case text(String?)
        case utf8([UInt8])
        case blob([UInt8])
    }

    private let db: Database
    /// Of the connection's cache, which owns it.
    private let statement: Statement

    package init(_ sql: String, in db: Database) throws {
        self.db = db
        statement = try db.cachedStatement(sql: sql)
    }

    /// - Returns: the number of rows that were changed.
    @discardableResult
    package func run(_ arguments: Argument...) throws -> Int {
        try step(arguments, SQLITE_DONE) { _ in db.changesCount }
    }

    /// Runs a statement that returns a number of the one row that it changes.
    func number(_ arguments: Argument...) throws -> Int64 {
        try step(arguments, SQLITE_ROW) { sqlite3_column_int64($0, 0) }
    }

    /// Runs a query.
    func forEach(_ arguments: [Argument], _ body: (Row) throws -> Void) throws {
        try bound(arguments) { pointer in
            while true {
                let code = sqlite3_step(pointer)
                guard code == SQLITE_ROW else { return try check(code, SQLITE_DONE) }
                try body(Row(statement: pointer))
            }
        }
    }

    private func step<Value>(
        _ arguments: [Argument], _ wanted: Int32, _ result: (OpaquePointer) -> Value
    ) throws -> Value {
        try bound(arguments) { pointer in
            try check(sqlite3_step(pointer), wanted)
            return result(pointer)
        }
    }

    private func bound<Value>(_ arguments: [Argument], _ body: (OpaquePointer) throws -> Value) throws -> Value {
        let pointer = statement.sqliteStatement
        defer {
            sqlite3_reset(pointer)
            sqlite3_clear_bindings(pointer)
        }
        for (index, argument) in arguments.enumerated() {
            try check(argument.bind(to: pointer, at: Int32(index + 1)), SQLITE_OK)
        }
        return try body(pointer)
    }

    private func check(_ code: Int32, _ wanted: Int32) throws {
        guard code != wanted else { return }
        let code = db.sqliteConnection.map { sqlite3_extended_errcode($0) } ?? code
        let message = db.sqliteConnection.flatMap { sqlite3_errmsg($0) }.map { String(cString: $0) }
        throw DatabaseError(resultCode: ResultCode(rawValue: code), message: message)
    }
}

extension DirectStatement.Argument {
    /// SQLITE_TRANSIENT: SQLite copies what is there.
    private var copying: sqlite3_destructor_type { unsafeBitCast(-1, to: sqlite3_destructor_type.self) }

    fileprivate func bind(to statement: OpaquePointer, at index: Int32) -> Int32 {
        switch self {
        case .integer(let value): sqlite3_bind_int64(statement, index, value)
        case .text(nil): sqlite3_bind_null(statement, index)
        case .text(var text?): text.withUTF8 { bind($0, to: statement, at: index) }
        case .utf8(let bytes): bytes.withUnsafeBufferPointer { bind($0, to: statement, at: index) }
        // SQLite takes bytes without an address for NULL.
        case .blob([]): sqlite3_bind_zeroblob(statement, index, 0)
        case .blob(let bytes):
            bytes.withUnsafeBytes { sqlite3_bind_blob64(statement, index, $0.baseAddress, UInt64($0.count), copying) }
        }
    }

    private func bind(_ text: UnsafeBufferPointer<UInt8>, to statement: OpaquePointer, at index: Int32) -> Int32 {
        text.withMemoryRebound(to: CChar.self) {
            sqlite3_bind_text64(statement, index, $0.baseAddress, UInt64($0.count), copying, UInt8(SQLITE_UTF8))
        }
    }
}
