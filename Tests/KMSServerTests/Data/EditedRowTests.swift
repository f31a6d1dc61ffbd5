// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import GRDB
import KMSMaintenance
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("An edited database")
struct EditedRowTests {
    private static let addExport = "UPDATE sobject SET attributes = json_insert(attributes, '$.key_ops[#]', 'EXPORT')"

    /// As another program would.
    private static func edit(_ directory: DataDirectory, _ sql: String) throws {
        let database = try DatabaseQueue(path: directory.databaseFile)
        try database.writeWithoutTransaction { try $0.execute(sql: sql) }
        try database.close()
    }

    private static func findings(_ directory: DataDirectory) throws -> String {
        var found: [String] = []
        let result = try Verification.run(directory, masterKey: .init()) { found.append($0) }
        #expect(result.findings == found.count)
        return found.joined(separator: "\n")
    }

    @Test(
        "neither starts nor verifies",
        arguments: [
            (addExport, "sobject: the row"), ("UPDATE sobject SET name = 'other'", "sobject: the row"),
            ("UPDATE app_group SET permissions = NULL", "app_group: the row"),
            ("UPDATE app SET role = 'admin'", "app: the row"),
            ("UPDATE app SET name = name || char(0, 97)", "app: the row"),
            ("UPDATE user SET password_hash = 'x'", "user: the row"),
            ("UPDATE member SET pending = 1", "member: the row"),
            (#"UPDATE "group" SET approval_policy = '{}'"#, "group: the row"),
            ("UPDATE account SET totp_required = 1", "account: the row"),
            ("INSERT INTO setting VALUES ('allowed-exports', x'00')", "was changed or added"),
            ("DELETE FROM app_group", "is missing"), ("DELETE FROM revocation", "is missing"),
            ("DELETE FROM app_group; DELETE FROM row_mac WHERE kind = 'app_group'", "removed with its MAC"),
            ("DELETE FROM row_sum", "removed with its MAC"),
            ("CREATE TRIGGER t AFTER INSERT ON audit BEGIN \(addExport); END", "trigger t was added"),
        ])
    func edited(sql: String, finding: String) async throws {
        try await TestKMS.run { kms in
            try await kms.signingKey("k", kms.app("web", permissions: ["SIGN", "CREATE_SOBJECTS"]))
            try Self.edit(kms.directory, sql)
            #expect(try Self.findings(kms.directory).contains(finding))
            expectFailure(.data, "modified outside kmsd") { try DataStore.open(kms.directory, masterKey: .init()) }
        }
    }

    @Test("notices a row that is put back with its earlier MAC")
    func replayed() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let earlier = KeyFolder(of: kms.directory).path + "/earlier"
            try Self.edit(kms.directory, "VACUUM INTO '\(earlier)'")
            try await kms.ask(.patch, "/sys/v1/apps/\(app.id)", #"{"enabled":false}"#, as: kms.administrator()).expect(
                200)
            #expect(try Self.findings(kms.directory).isEmpty)
            try Self.edit(
                kms.directory,
                """
                ATTACH '\(earlier)' AS earlier; UPDATE app SET enabled = 1;
                REPLACE INTO row_mac SELECT * FROM earlier.row_mac WHERE kind = 'app'
                """)
            #expect(
                try Self.findings(kms.directory)
                    == "table row_mac: a row was removed with its MAC, or replaced by an earlier version")
            expectFailure(.data, "earlier version") { try DataStore.open(kms.directory, masterKey: .init()) }
        }
    }

    @Test("grants nothing while kmsd runs, and kmsd's own writes do not authenticate the edit")
    func whileRunning() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("k", app)
            try Self.edit(kms.directory, Self.addExport)
            try await kms.ask(.get, "/crypto/v1/keys/\(kid)/export", as: app.authorization).expect(
                503, "modified outside")
            await #expect(throws: DatabaseError.self) { try await kms.execute("UPDATE sobject SET name = 'other'") }
            try Self.edit(kms.directory, "UPDATE app SET role = 'admin'")
            kms.core.apps.forget(app.id)
            try await kms.ask(.get, "/sys/v1/apps", as: app.authorization).expect(503, "modified outside")
        }
    }

    @Test("cannot ask for the upgrade again with the rows of an earlier release")
    func downgraded() throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        let store = try DataStore.open(directory, masterKey: .init())
        let check = try store.keys.engine.seal(Secret("kmsd 3"), as: .masterKeyCheck)
        try store.pool.write { try SettingStore.set(.masterKeyCheck, check, in: $0) }
        try store.pool.close()
        try Self.edit(directory, "UPDATE member SET role = 'ACCOUNTAUDITOR'")
        expectFailure(.data, "earlier format") { try DataStore.open(directory, masterKey: .init()) }
        expectFailure(.data, "earlier format") { try Self.findings(directory) }
        TestFile(KeyFolder(of: directory).defaultFile + ".format-7").remove()
        try DataStore.open(directory, masterKey: .init()).pool.close()
        #expect(try Self.findings(directory).isEmpty)
    }
}
