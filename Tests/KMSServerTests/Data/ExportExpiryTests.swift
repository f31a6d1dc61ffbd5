// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import HTTPTypes
import KMSMaintenance
import KMSModel
import KMSServer
import KMSStore
import Logging
import Testing

@Suite("Export is never implied, and kmsd allow-export expires")
struct ExportExpiryTests {
    private static func allow(_ key: String, for seconds: Int64, _ kms: TestKMS) throws {
        var change = ExportChange(in: kms.directory, masterKey: MasterKeySource())
        change.keys = [key]
        change.end = Timestamp(seconds: Timestamp.now.seconds + seconds)
        #expect(try change.run().hasEnd)
    }

    /// Whether the key still has EXPORT after the server's next check.
    private static func staysExportable(_ kid: String, _ kms: TestKMS) async throws -> Bool {
        try await ExportWatch(core: kms.core, logger: Logger(label: "test")).closeExpired()
        return try #require(try await kms.stored(kid)).keyOps.contains(.export)
    }

    @Test(
        "an import without key_ops is exportable only if it is data",
        arguments: [("AES", false), ("HMAC", false), ("SECRET", true), ("OPAQUE", true)])
    func imports(type: String, isExportable: Bool) async throws {
        try await TestKMS.run { kms in
            let web = try await kms.app("web")
            let body = #"{"name":"k","obj_type":"\#(type)","value":"AAECAwQFBgcICQoLDA0ODw=="}"#
            #expect(try await kms.key(body, web, imported: true).keyOps.contains(.export) == isExportable)
        }
    }

    @Test("an export fails at the expiry, before the server has removed EXPORT from the key and its successors")
    func expiry() async throws {
        try await TestKMS.run { kms in
            let web = try await kms.app("web", permissions: ["EXPORT", "MANAGE"])
            let (site, later) = (try await kms.signingKey("site", web), try await kms.signingKey("later", web))
            try Self.allow("site", for: -1, kms)
            try Self.allow("later", for: 600, kms)
            try await kms.post("keys/export", #"{"name":"site"}"#, web).expect(403)
            try await kms.post("keys/copy", #"{"key":{"name":"site"},"transient":true}"#, web).expect(403)
            let successor = try await kms.post("keys/rekey", #"{"name":"site"}"#, web).json(Sobject.self)
            try await kms.post("keys/export", #"{"name":"site"}"#, web).expect(403)
            for kid in [site, try #require(successor.kid)] { #expect(try await !Self.staysExportable(kid, kms)) }
            #expect(try await kms.records("allow-export expired") == 2)
            #expect(try await Self.staysExportable(later, kms))
            try await kms.post("keys/export", #"{"name":"later"}"#, web).expect(200)
        }
    }

    @Test("an app with all permissions can neither export nor copy an opened key or its successor")
    func allPermissions() async throws {
        try await TestKMS.run { kms in
            let web = try await kms.app("web")
            try await kms.signingKey("site", web)
            try Self.allow("site", for: 600, kms)
            let name = #"{"name":"site"}"#
            try await kms.post("keys/export", name, web).expect(403, "name EXPORT")
            try await kms.post("keys/copy", #"{"key":\#(name),"transient":true}"#, web).expect(403, "name EXPORT")
            _ = try await kms.key(#"{"name":"w","obj_type":"AES","key_size":128,"key_ops":["WRAPKEY"]}"#, web)
            let wrapping = #"{"key":{"name":"w"},"subject":\#(name),"alg":"AES","mode":"KWP"}"#
            try await kms.post("wrapkey", wrapping, web).expect(403, "name EXPORT")
            try await kms.post("keys/rekey", name, web).expect(200)
            try await kms.post("keys/export", name, web).expect(403, "name EXPORT")
            try await kms.ask(.post, "/crypto/v1/keys/export", name, as: kms.administrator()).expect(200)
        }
    }

    @Test("a key that is deleted at the expiry comes back without EXPORT")
    func deletedKey() async throws {
        try await TestKMS.run { kms in
            let web = try await kms.app("web")
            let kid = try await kms.signingKey("site", web)
            let path = "/crypto/v1/keys/\(kid)"
            try Self.allow("site", for: -1, kms)
            try await kms.ask(.delete, path, as: web.authorization).expect(204)
            try await ExportWatch(core: kms.core, logger: Logger(label: "test")).closeExpired()
            try await kms.ask(.delete, path + "/scheduled_deletion", as: web.authorization).expect(200)
            #expect(try await !Self.staysExportable(kid, kms))
        }
    }

    @Test("what an earlier release has allowed stays, until the command is repeated")
    func earlierRelease() async throws {
        try await TestKMS.run { kms in
            let web = try await kms.app("web")
            let kid = try await kms.signingKey("site", web)
            try Self.allow("site", for: -1, kms)
            try await kms.core.pool.write { db in try SettingStore.set(.allowedExports, Array(kid.utf8), in: db) }
            #expect(try await Self.staysExportable(kid, kms))
            try await kms.post("keys/export", #"{"name":"site"}"#, web).expect(200)
            try Self.allow("site", for: -1, kms)
            #expect(try await !Self.staysExportable(kid, kms))
        }
    }

    @Test("only an export that was requested in time waits for its approval")
    func approvals() async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: 1)
            let web = try await kms.app("web")
            var kids: [String] = []
            for name in ["awaited", "late", "denied", "signing"] { kids.append(try await kms.signingKey(name, web)) }
            let policy = #"{"approval_policy":{"app":"\#(board.first.id)"}}"#
            try await board.change(.patch, "groups/\(web.group)", policy).expect(200)
            func request(_ name: String, _ operation: String = "keys/export") async throws -> String {
                try await board.file("POST", "/crypto/v1/" + operation, #"{"name":"\#(name)"}"#)
            }
            let awaited = try await request("awaited")
            _ = try await request("late")
            _ = try await request("signing", "sign")
            try await board.change(.post, request("denied") + "/deny", as: board.first.authorization).expect(200)
            for name in ["awaited", "denied", "signing"] { try Self.allow(name, for: 1, kms) }
            try Self.allow("late", for: -600, kms)
            try await Task.sleep(for: .seconds(1))
            for kid in kids { #expect(try await Self.staysExportable(kid, kms) == (kid == kids[0])) }
            #expect(try await board.vote(awaited, as: board.first.authorization) == "APPROVED")
            #expect(try await board.change(.post, awaited + "/result").json(Board.Result.self).status == 200)
        }
    }
}
