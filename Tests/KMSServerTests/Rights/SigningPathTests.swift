// SPDX-License-Identifier: Apache-2.0
import GRDB
import HTTPTypes
import KMSServer
import KMSStore
import Testing

@Suite("The fast path and the router sign and refuse alike")
struct SigningPathTests {
    /// An app with a session and a key, which has signed in each way on both paths.
    private struct Signer {
        let kms: TestKMS
        let fast: FastPath
        let app: TestKMS.TestApp
        let kid: String

        init(_ kms: TestKMS, _ fast: FastPath) async throws {
            self.kms = kms
            self.fast = fast
            app = try await kms.session(of: kms.app(newID()))
            kid = try await kms.signingKey(newID(), app)
            for (path, body) in requests { try await kms.post(path, body, app).expect(200, "signature") }
            #expect(try fastSignatures() == 3)
        }

        var item: String { #"{"key":{"kid":"\#(kid)"},"hash_alg":"SHA256","data":"AAAA"}"# }

        var requests: [(path: String, body: String)] {
            [
                ("sign", item), ("keys/\(kid)/sign", #"{"hash_alg":"SHA256","data":"AAAA"}"#),
                ("keys/batch/sign", "[\(item),\(item)]"),
            ]
        }

        /// How many of the requests the fast path answers.
        func fastSignatures() throws -> Int {
            try requests.count { try fast.post($0.path, $0.body, app)?.contains("signature") ?? false }
        }

        func expectRefusal(_ status: Int, _ words: String) async throws {
            #expect(try fastSignatures() == 0, "with what was cached before: \(words)")
            for (path, body) in requests {
                let answer = try await kms.post(path, body, app)
                let isOfItem = path.contains("batch") && answer.status == 200
                #expect(!isOfItem || answer.text.contains(#""status":\#(status)"#), "\(answer.text)")
                #expect(!answer.expect(isOfItem ? 200 : status, words).text.contains(#""signature""#))
            }
            #expect(try fastSignatures() == 0, "with what the router has cached: \(words)")
        }
    }

    /// What an administrator does, and the refusal that follows. KID, APP, GROUP and OTHER stand for IDs.
    private static let changes: [(HTTPRequest.Method, path: String, body: String?, status: Int, words: String)] = [
        (.patch, "/crypto/v1/keys/KID", #"{"enabled":false}"#, 403, "it is disabled"),
        (.patch, "/crypto/v1/keys/KID", #"{"key_ops":["VERIFY"]}"#, 403, "not allowed with this key"),
        (.patch, "/crypto/v1/keys/KID", #"{"group_id":"OTHER"}"#, 404, "sobject does not exist"),
        (.post, "/crypto/v1/keys/KID/revoke", #"{"code":"KeyCompromise"}"#, 403, "Compromised"),
        (.post, "/crypto/v1/keys/KID/destroy", nil, 403, "Destroyed"),
        (.post, "/crypto/v1/keys/KID/scheduled_deletion", nil, 404, "sobject does not exist"),
        (.delete, "/crypto/v1/keys/KID/private", nil, 403, "not allowed with this key"),
        (.delete, "/crypto/v1/keys/KID", nil, 404, "sobject does not exist"),
        (.patch, "/sys/v1/apps/APP", #"{"mod_groups":{"GROUP":["VERIFY"]}}"#, 403, "lacks the permission SIGN"),
        (.patch, "/sys/v1/apps/APP", #"{"del_groups":["GROUP"]}"#, 404, "sobject does not exist"),
        (.patch, "/sys/v1/apps/APP", #"{"ip_address_policy":{"whitelist":["192.0.2.2"]}}"#, 403, "address 192.0.2.1"),
        (.patch, "/sys/v1/apps/APP", #"{"enabled":false}"#, 401, "Session does not exist"),
        (.post, "/sys/v1/apps/APP/reset_secret", nil, 401, "Session does not exist"),
        (.delete, "/sys/v1/apps/APP", nil, 401, "Session does not exist"),
        (.patch, "/sys/v1/groups/GROUP", #"{"approval_policy":{"app":"APP"}}"#, 403, "requires approval"),
    ]

    @Test("a permission that is withdrawn is gone with the next request of an open session")
    func withdrawn() async throws {
        try await TestKMS.run { local in
            let kms = try local.from("192.0.2.1")
            let fast = FastPath(kms)
            let admin = try await kms.administrator()
            let other = try await kms.app("other").group
            for (method, path, body, status, words) in Self.changes {
                let signer = try await Signer(kms, fast)
                let ids = [("KID", signer.kid), ("APP", signer.app.id), ("GROUP", signer.app.group), ("OTHER", other)]
                func fill(_ text: String) -> String { ids.reduce(text) { $0.replacing($1.0, with: $1.1) } }
                let changed = try await kms.ask(method, fill(path), body.map(fill), as: admin)
                #expect(changed.status < 300, "\(path): \(changed.text)")
                try await signer.expectRefusal(status, words)
            }
        }
    }

    @Test("no signature leaves without its audit record")
    func unrecorded() async throws {
        try await TestKMS.run { kms in
            let signer = try await Signer(kms, FastPath(kms))
            #expect(try await kms.records("signed with") == 8)
            try await kms.execute("PRAGMA query_only = true")
            try kms.core.audit.note([AuditEvent(system: "cannot be stored")])
            await #expect(throws: KMSError.self) { try await kms.core.audit.settle() }
            try await signer.expectRefusal(503, "not writable")
            try await kms.execute("PRAGMA query_only = false")
            #expect(try await kms.records("signed with") == 8)
            #expect(try signer.fastSignatures() == 3)
        }
    }

    @Test("with audit.flush, a signature's record is in the database before the response")
    func flushed() async throws {
        try await TestKMS.run(flush: .each) { kms in
            let app = try await kms.session(of: kms.app("web"))
            let item = #"{"key":{"kid":"\#(try await kms.signingKey("k", app))"},"hash_alg":"SHA256","data":"AAAA"}"#
            let fast = FastPath(kms)
            for (path, body) in [("sign", item), ("keys/batch/sign", "[\(item)]")] {
                try await kms.post(path, body, app).expect(200, "signature")
                #expect(!kms.core.audit.hasWaitingRecords)
                #expect(try fast.post(path, body, app) == nil)
            }
        }
    }

    @Test("a batch signs only with the caller's keys, and each refused item is recorded")
    func mixedBatch() async throws {
        try await TestKMS.run { kms in
            let fast = FastPath(kms)
            let own = try await Signer(kms, fast)
            let foreign = try await Signer(kms, fast)
            let batch = "[\(own.item),\(foreign.item)]"
            #expect(try fast.post("keys/batch/sign", batch, own.app) == nil)
            try await kms.post("keys/batch/sign", batch, own.app).expect(200, #""status":404"#)
            #expect(try await kms.records("signed with") == 17)
            try await kms.ask(.patch, "/crypto/v1/keys/\(own.kid)", #"{"enabled":false}"#, as: own.app.authorization)
                .expect(200)
            try await kms.post("keys/batch/sign", "[\(own.item),\(own.item)]", own.app).expect(200, "disabled")
            #expect(try await kms.records("was refused POST /crypto/v1/keys/batch/sign") == 2)
        }
    }

    @Test("the fast path keeps the limit on requests, forbids caching, and ends with the session")
    func fastPath() async throws {
        try await TestKMS.run { kms in
            var fast = FastPath(kms)
            fast.limits.requests = 1
            let signer = try await Signer(kms, fast)
            #expect(try fast.post("sign", signer.item, signer.app)?.contains("cache-control: no-store") == true)
            kms.core.metrics.inFlight.add(1)
            #expect(try signer.fastSignatures() == 0)
            kms.core.metrics.inFlight.add(-1)
            try await kms.ask(.post, "/sys/v1/session/terminate", as: signer.app.authorization).expect(204)
            try await signer.expectRefusal(401, "Session does not exist")
        }
    }
}
