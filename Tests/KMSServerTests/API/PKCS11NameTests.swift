// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import GRDB
import KMSServer
import Testing

@Suite("The labels and IDs by which PKCS#11 programs find a key")
struct PKCS11NameTests {
    private static let pair = #""obj_type":"EC","elliptic_curve":"NistP256""#
    private static let secret = #""obj_type":"AES","key_size":128"#
    private static let id = #""custom_metadata":{"pkcs11-id":"%0a","pkcs11-public-label":"x"}"#

    private func generate(_ name: String, _ type: String, _ kms: TestKMS, _ app: TestKMS.TestApp) async throws
        -> TestKMS.Answer
    {
        try await kms.ask(.post, "/crypto/v1/keys", #"{"name":"\#(name)",\#(type),\#(Self.id)}"#, as: app.authorization)
    }

    @Test("an ID belongs to one key of a group, also if requests race")
    func oneKey() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let statuses = try await withThrowingTaskGroup { group in
                for number in 0..<6 {
                    let type = number.isMultiple(of: 2) ? Self.pair : Self.secret
                    group.addTask { try await generate("k\(number)", type, kms, app).status }
                }
                return try await group.reduce(into: []) { $0.append($1) }
            }
            #expect(statuses.sorted() == [201, 409, 409, 409, 409, 409])
            let plain = try await kms.signingKey("plain", app)
            let respelled = #"{"custom_metadata":{"pkcs11-id":"%0A"}}"#
            try await kms.ask(.patch, "/crypto/v1/keys/\(plain)", respelled, as: app.authorization)
                .expect(409, "same CKA_ID")
            let elsewhere = try await generate("elsewhere", Self.pair, kms, kms.app("other")).json(Sobject.self)
            let move = #"{"group_id":"\#(app.group)"}"#
            try await kms.ask(.patch, "/crypto/v1/keys/\(elsewhere.kid ?? "")", move, as: kms.administrator())
                .expect(409, "same CKA_ID")
        }
    }

    @Test("an ID belongs to one key in the groups of an app, and the refusal names no key of another group")
    func groupsOfOneApp() async throws {
        try await TestKMS.run { kms in
            let (one, other) = try await (kms.app("one"), kms.app("other"))
            let body =
                #"{"name":"both","default_group":"\#(one.group)","add_groups":["\#(one.group)","\#(other.group)"]}"#
            try await kms.ask(.post, "/sys/v1/apps", body, as: kms.administrator()).expect(201)
            try await generate("x", Self.secret, kms, one).expect(201)
            try await generate("y", Self.secret, kms, other).expect(409, "A key in another group")
        }
    }

    @Test("an app gets no further group that has one of its IDs")
    func furtherGroup() async throws {
        try await TestKMS.run { kms in
            let (one, other, empty) = try await (kms.app("one"), kms.app("other"), kms.app("empty"))
            try await generate("x", Self.secret, kms, one).expect(201)
            try await generate("y", Self.secret, kms, other).expect(201)
            for (group, status) in [(other.group, 409), (empty.group, 200)] {
                try await kms.ask(
                    .patch, "/sys/v1/apps/\(one.id)", #"{"add_groups":["\#(group)"]}"#, as: kms.administrator()
                )
                .expect(status)
            }
        }
    }

    @Test("a restored key does not take back the ID that follows from its public key")
    func defaultID() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let old = try await kms.signingKey("old", app)
            let id = try await kms.core.pool.read { try String.fetchOne($0, sql: "SELECT hex(pkcs11_id) FROM sobject") }
            let coded = try #require(id).enumerated().map { ($0.isMultiple(of: 2) ? "%" : "") + String($1) }.joined()
            try await kms.ask(.delete, "/crypto/v1/keys/\(old)", as: app.authorization).expect(204)
            let body = #"{"name":"new",\#(Self.pair),"custom_metadata":{"pkcs11-id":"\#(coded)"}}"#
            try await kms.ask(.post, "/crypto/v1/keys", body, as: app.authorization).expect(201)
            let path = "/crypto/v1/keys/\(old)/scheduled_deletion"
            try await kms.ask(.delete, path, as: app.authorization).expect(409, "--as NAME")
            let restored = try await kms.ask(.delete, path + "?name=other", as: app.authorization).json(Sobject.self)
            #expect(restored.chosenID == Array(old.utf8))
        }
    }

    @Test("a new key does not take the label of another key as its name")
    func takenLabel() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let body = #"{"name":"second",\#(Self.secret),"custom_metadata":{"pkcs11-label":"a%20b"}}"#
            try await kms.ask(.post, "/crypto/v1/keys", body, as: app.authorization).expect(201)
            try await generate("a b", Self.secret, kms, app).expect(409, "as its PKCS#11 label")
            try await generate("a b", Self.secret, kms, kms.app("other")).expect(201)
        }
    }

    @Test("a copy of a key keeps its ID")
    func copy() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            try await generate("x", Self.secret, kms, app).expect(201)
            let body = #"{"key":{"name":"x"},"name":"copy",\#(Self.id)}"#
            try await kms.ask(.post, "/crypto/v1/keys/copy", body, as: app.authorization).expect(201)
        }
    }

    @Test("a new pair takes the name of a leftover public key, whose private key returns without its label and ID")
    func leftover() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let old = try #require(try await generate("x", Self.pair, kms, app).json(Sobject.self).kid)
            try await generate("x", Self.pair, kms, app).expect(409, "already exists")
            try await kms.ask(.delete, "/crypto/v1/keys/\(old)/private", as: app.authorization).expect(204)
            try await generate("x", Self.secret, kms, app).expect(409, "already exists")
            try await generate("x", Self.pair, kms, kms.app("stranger")).expect(409, "already exists")
            try await generate("x", Self.pair, kms, app).expect(201)
            #expect(try await kms.stored(old)?.customMetadata?[PKCS11Metadata.label] == "x")
            let path = "/crypto/v1/keys/\(old)/scheduled_deletion"
            try await kms.ask(.delete, path, as: app.authorization).expect(409, "--as NAME")
            let restored = try await kms.ask(.delete, path + "?name=old", as: app.authorization).json(Sobject.self)
            #expect(restored.name == "old" && restored.customMetadata ?? [:] == [:])
            #expect(try await kms.signs(old, as: app))
        }
    }

    @Test("an imported public key keeps its name")
    func importedPublicKey() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let info = try #require(try await generate("own", Self.pair, kms, app).json(Sobject.self).pubKey)
            let body = #"{"name":"partner","obj_type":"EC","value":"\#(base64(Array(info)))"}"#
            try await kms.ask(.put, "/crypto/v1/keys", body, as: app.authorization).expect(201)
            try await kms.ask(.post, "/crypto/v1/keys", #"{"name":"partner",\#(Self.pair)}"#, as: app.authorization)
                .expect(409, "already exists")
        }
    }
}
