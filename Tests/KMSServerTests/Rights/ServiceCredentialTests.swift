// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import HTTPTypes
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("A service's derived credential")
struct ServiceCredentialTests {
    private static let id = "00000000-0000-4000-8000-000000000001"

    private func ask(_ kms: TestKMS, as app: TestKMS.TestApp, id: String = id, keys: String = #""mail""#) async throws
        -> TestKMS.Answer
    {
        try await kms.ask(
            .post, ServiceScope.path, #"{"id":"\#(id)","service":"postfix","keys":[\#(keys)]}"#, as: app.authorization)
    }

    private func derive(_ kms: TestKMS, from app: TestKMS.TestApp, id: String = id) async throws -> TestKMS.TestApp {
        var service = app
        service.authorization = "Basic " + (try await ask(kms, as: app, id: id).json(ServiceScope.Issued.self).api_key)
        return service
    }

    @Test("it signs with its keys and their versions, sees no others, and the audit log names it")
    func scope() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let old = try await kms.signingKey("mail", app)
            let other = try await kms.signingKey("mail2", app)
            let basic = try await derive(kms, from: app)
            let body = #"{"name":"mail","obj_type":"EC","elliptic_curve":"NistP256"}"#
            let new = try #require(
                try await kms.ask(.post, "/crypto/v1/keys/rekey", body, as: app.authorization).json(Sobject.self).kid)
            for service in [basic, try await kms.session(of: basic)] {
                #expect(
                    try await [kms.signs(old, as: service), kms.signs(new, as: service), kms.signs(other, as: service)]
                        == [true, true, false])
                for query in ["", "?fold=true"] {
                    let listed = try await kms.ask(.get, "/crypto/v1/keys" + query, as: service.authorization).json(
                        [Sobject].self)
                    #expect(Set(listed.map(\.kid)) == [old, new])
                }
            }
            #expect(try await kms.records(#"App "web (service postfix)" signed"#) == 4)
        }
    }

    @Test("every other route refuses it, so it cannot act as its app")
    func routes() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("mail", app)
            let service = try await derive(kms, from: app)
            var open: Set<String> = []
            for (path, methods) in Routes.table(for: kms.core).methods
            where !["/session", "/totp/"].contains(where: path.contains) {
                for method in methods {
                    let concrete = path.replacing(":kid", with: kid).replacing(":id", with: app.id)
                    let status = try await kms.ask(
                        method, concrete, method == .get ? nil : "{}", as: service.authorization
                    ).status
                    let isPublic = try await kms.ask(method, concrete, method == .get ? nil : "{}").status != 401
                    if ![401, 403].contains(status), !isPublic { open.insert("\(method) \(path)") }
                }
            }
            let others = open.filter {
                !$0.hasSuffix("/sign") && !$0.hasSuffix("/verify") && !$0.hasPrefix("GET /sys/v1/accounts")
            }
            #expect(others == ["GET /crypto/v1/keys", "GET /crypto/v1/keys/:kid", "POST /crypto/v1/keys/info"])
        }
    }

    @Test("behind the routes too, it may only sign and verify")
    func permissions() {
        var app = AppRecord(
            id: "a", acctID: "account", name: "app", createdAt: Timestamp(seconds: 0), groups: ["g": nil],
            secretHash: Secret(""), sealedSecret: [])
        app.service = ServiceScope(id: Self.id, service: "postfix", keys: ["mail"])
        #expect([AppPermission.sign, .decrypt].map { Shared(app).may($0, or: nil, in: "g") } == [true, false])
    }

    @Test("it ends with its parent, which derives none once it is replaced")
    func parent() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("mail", app)
            let service = try await derive(kms, from: app)
            let reset = "/sys/v1/apps/\(app.id)/reset_secret"
            try await kms.ask(.post, reset, #"{"credential_migration_period":60}"#, as: kms.administrator()).expect(200)
            #expect(try await kms.signs(kid, as: service))
            try await ask(kms, as: app).expect(403, "was replaced")
            try await kms.ask(.post, reset, "{}", as: kms.administrator()).expect(200)
            #expect(try await !kms.signs(kid, as: service))
        }
    }

    @Test("its end reaches open sessions, slows down nobody else, and outlasts a restore")
    func end() async throws {
        let directory = try TestDirectory.make()
        defer { directory.remove() }
        var made: (backup: String, kid: String, ended: TestKMS.TestApp, kept: TestKMS.TestApp)?
        try await TestKMS.run(on: directory) { kms in
            let app = try await kms.app("web")
            let kid = try await kms.signingKey("mail", app)
            let backup = try Backup(of: directory).run().file
            let ended = try await derive(kms, from: app)
            let kept = try await derive(kms, from: app, id: Self.id.dropLast() + "2")
            let session = try await kms.session(of: ended)
            try await kms.ask(.delete, "\(ServiceScope.path)/\(Self.id)", as: app.authorization).expect(204)
            for caller in [session] + Array(repeating: ended, count: 12) {
                #expect(try await !kms.signs(kid, as: caller))
            }
            #expect(try await [kms.signs(kid, as: app), kms.signs(kid, as: kept)] == [true, true])
            try await ask(kms, as: app).expect(409, "has ended")
            made = (backup, kid, ended, kept)
        }
        let (backup, kid, ended, kept) = try #require(made)
        var restoration = Restoration(of: backup, to: directory, masterKey: .init())
        restoration.replaces = true
        _ = try restoration.run { Issue.record("\($0)") }
        try await TestKMS.run(on: directory) { kms in
            let results = try await [kms.signs(kid, as: kept), kms.signs(kid, as: ended)]
            #expect(results == [true, false])
        }
    }

    @Test("it is valid only for its app, and bad requests are refused")
    func mistakes() async throws {
        try await TestKMS.run { kms in
            let (app, other) = try await (kms.app("web"), kms.app("other"))
            let kid = try await kms.signingKey("mail", other)
            let key = try await derive(kms, from: app).authorization.dropFirst("Basic ".count)
            let text = String(decoding: try #require(Data(base64Encoded: String(key))), as: UTF8.self)
            var moved = other
            moved.authorization = "Basic " + Data(text.replacing(app.id, with: other.id).utf8).base64EncodedString()
            #expect(try await !kms.signs(kid, as: moved))
            try await ask(kms, as: app, id: "*").expect(400, "UUID")
            try await ask(kms, as: app, keys: "").expect(400, "keys")
            try await ask(kms, as: app, keys: #""\#(String(repeating: "k", count: 4_000))""#).expect(400, "keys")
        }
    }
}
