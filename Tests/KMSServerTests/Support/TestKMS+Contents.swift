// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import GRDB
import HTTPTypes
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import OpenSSLCrypto
import Testing

/// Keys and audit records of a test KMS.
extension TestKMS {
    /// Generates a P-256 key that cannot be exported, and returns its ID.
    @discardableResult
    func signingKey(_ name: String, _ app: TestApp) async throws -> String {
        try #require(await key(#"{"name":"\#(name)","obj_type":"EC","elliptic_curve":"NistP256"}"#, app).kid)
    }

    func signs(_ kid: String, as app: TestApp) async throws -> Bool {
        let body = #"{"key":{"kid":"\#(kid)"},"hash_alg":"SHA256","data":"AA=="}"#
        return try await ask(.post, "/crypto/v1/sign", body, as: app.authorization).status == 200
    }

    private static let rsaKey = Result {
        try PrivateKey.generateRSA(bits: 2048, exponent: 65_537, in: ProcessContext.get()).der()
            .withBytes { base64($0) }
    }

    /// Imports the RSA key that all tests share, because generating one is slow.
    ///
    /// - Parameter fields: more fields of the request, each after a comma.
    func importRSAKey(_ name: String, _ fields: String, _ app: TestApp) async throws -> Answer {
        let body = #"{"name":"\#(name)","obj_type":"RSA","value":"\#(try Self.rsaKey.get())"\#(fields)}"#
        return try await ask(.put, "/crypto/v1/keys", body, as: app.authorization)
    }

    /// The object as it is stored.
    func stored(_ kid: String) async throws -> Sobject? {
        let account = try await account()
        return try await core.pool.read { db in
            try KeyStore.find(kid: kid, account: account, orDeleted: true, in: db)?.object
        }
    }

    /// Changes the database without kmsd.
    func execute(_ sql: String) async throws {
        try await core.pool.writeWithoutTransaction { db in try db.execute(sql: sql) }
    }

    /// The number of audit records whose message contains `words`.
    func records(_ words: String) async throws -> Int {
        try await core.audit.settle()
        let sql = "SELECT count(*) FROM audit WHERE instr(record ->> '$.message', ?)"
        return try await core.pool.read { db in try Int.fetchOne(db, sql: sql, arguments: [words]) ?? 0 }
    }

    /// The app with a bearer token instead of its API key.
    func session(of app: TestApp) async throws -> TestApp {
        let login = try await ask(.post, "/sys/v1/session/auth", as: app.authorization).json(AuthResponse.self)
        return TestApp(id: app.id, group: app.group, authorization: "Bearer " + login.accessToken)
    }
}
