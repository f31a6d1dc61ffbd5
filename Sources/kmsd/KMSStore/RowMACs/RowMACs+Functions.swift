// SPDX-License-Identifier: Apache-2.0
package import GRDB
internal import GRDBSQLite
internal import KMSSupport

extension RowMACs {
    private typealias Function = @convention(c) (OpaquePointer?, Int32, UnsafeMutablePointer<OpaquePointer?>?) -> Void

    /// Gives a connection `kmsd_mac(VALUE, …)` and `kmsd_toggle(SUM, MAC)`.
    ///
    /// GRDB's own functions would end a text at its first null byte, and take several times as long.
    package func addFunctions(to db: Database) throws {
        try add("kmsd_mac", to: db) { call, count, values in
            RowMACs.answer(call, count, values) { rows, arguments in rows.mac(of: arguments) }
        }
        try add("kmsd_toggle", to: db) { call, count, values in
            RowMACs.answer(call, count, values) { rows, arguments in
                guard arguments.count == 2, let sum = arguments[0], let mac = arguments[1] else { return nil }
                return try? rows.toggle(Array(mac), inSealed: Array(sum))
            }
        }
    }

    private func add(_ name: String, to db: Database, _ function: Function) throws {
        // With SQLITE_DIRECTONLY, no trigger or view in the file can call the function.
        let code = sqlite3_create_function_v2(
            db.sqliteConnection, name, -1, SQLITE_UTF8 | SQLITE_DIRECTONLY, Unmanaged.passRetained(self).toOpaque(),
            function, nil, nil
        ) { $0.map { Unmanaged<RowMACs>.fromOpaque($0).release() } }
        guard code == SQLITE_OK else { throw DatabaseError(resultCode: ResultCode(rawValue: code)) }
    }

    /// - Parameter body: gets the bytes of each argument, with a number as its digits. Both ways, nil is NULL.
    private static func answer(
        _ call: OpaquePointer?, _ count: Int32, _ values: UnsafeMutablePointer<OpaquePointer?>?,
        _ body: (RowMACs, [UnsafeRawBufferPointer?]) -> [UInt8]?
    ) {
        let rows = Unmanaged<RowMACs>.fromOpaque(sqlite3_user_data(call)).takeUnretainedValue()
        let arguments = UnsafeBufferPointer(start: values, count: Int(count)).map { value -> UnsafeRawBufferPointer? in
            guard sqlite3_value_type(value) != SQLITE_NULL else { return nil }
            let start = sqlite3_value_blob(value)
            return UnsafeRawBufferPointer(start: start, count: start == nil ? 0 : Int(sqlite3_value_bytes(value)))
        }
        guard let result = body(rows, arguments) else { return sqlite3_result_null(call) }
        let copying = unsafeBitCast(-1, to: sqlite3_destructor_type.self)
        sqlite3_result_blob(call, result, Int32(result.count), copying)
    }
}
