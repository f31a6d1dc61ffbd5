// SPDX-License-Identifier: Apache-2.0
internal import GRDB

extension Migrations {
    /// Erases the stored results of approval requests. Each was delivered, and none says which permissions it needed.
    static func deliveredResults(_ db: Database) throws {
        try db.execute(
            sql: """
                UPDATE approval_request
                SET sealed_result = NULL, attributes = json_set(attributes, '$.isResultErased', json('true'))
                WHERE sealed_result IS NOT NULL
                """)
    }
}
