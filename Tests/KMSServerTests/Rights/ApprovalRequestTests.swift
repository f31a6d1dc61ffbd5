// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import GRDB
import HTTPTypes
import KMSModel
import KMSServer
import KMSStore
import KMSSupport
import Testing

@Suite("Approval requests")
struct ApprovalRequestTests {
    /// Runs `body` with the path of an exportable AES key in a guarded group.
    private static func run(
        required: Int, _ body: @escaping @Sendable (Board, _ key: String) async throws -> Void
    ) async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: required)
            let operations =
                #""key_ops":["ENCRYPT","DECRYPT","WRAPKEY","UNWRAPKEY","DERIVEKEY","MACGENERATE","EXPORT"]"#
            let request =
                #"{"name":"k","obj_type":"AES","value":"\#(value)","group_id":"\#(board.group)",\#(operations)}"#
            let key = try await kms.ask(.put, "/crypto/v1/keys", request, as: board.admin).json(Sobject.self)
            try await body(board, "/crypto/v1/keys/\(try #require(key.kid))")
        }
    }

    private static let value = "AAECAwQFBgcICQoLDA0ODw=="

    @Test("a batch of signatures shows each digest")
    func batchDigests() throws {
        let batch = #"[{"hash_alg":"SHA256","hash":"AQ=="},{"hash_alg":"SHA384","hash":"Ag=="}]"#
        let body = try JSONDecoder().decode(JSONValue.self, from: Data(batch.utf8))
        #expect(ApprovalBody.digest(of: "/crypto/v1/keys/batch/sign", body) == "2 in a batch: SHA256 01, SHA384 02")
        guard case .array(let pair) = body else { return }
        let long = JSONValue.array(Array(repeating: pair[0], count: 20) + [pair[1]])
        #expect(ApprovalBody.digest(of: "/crypto/v1/keys/batch/sign", long)?.hasSuffix("SHA384 02") == true)
    }

    @Test("a request runs only for its requester, after the votes of enough different approvers")
    func quorum() async throws {
        try await Self.run(required: 2) { board, key in
            let outsider = try await board.kms.app("outsider").authorization
            let request = try await board.file("DELETE", key)
            try await board.kms.ask(.delete, key, as: board.admin).expect(403, "requires approval")
            try await board.change(.delete, "groups/\(board.group)").expect(403, "requires approval")
            try await board.change(.patch, "groups/\(board.group)", #"{"approval_policy":{}}"#)
                .expect(403, "requires approval")
            try await board.change(.post, request + "/approve").expect(403, "others decide")
            try await board.change(.get, request, as: outsider).expect(404)
            #expect(try await board.change(.get, "approval_requests", as: outsider).text == "[]")
            for _ in 0..<2 { #expect(try await board.vote(request, as: board.first.authorization) == "PENDING") }
            try await board.change(.post, request + "/result").expect(400, "PENDING")
            #expect(try await board.vote(request, as: board.second.authorization) == "APPROVED")
            try await board.change(.post, request + "/result", as: board.first.authorization).expect(403, "requester")
            try await board.change(.delete, request, as: board.first.authorization).expect(403, "requester")
            try await board.kms.ask(.get, key, as: board.admin).expect(200)
            try await board.change(.post, request + "/result").expect(200, #""status":204"#)
            try await board.kms.ask(.get, key, as: board.admin).expect(404)
        }
    }

    @Test("a denial is final, and an approval lapses after seven days or under a stricter policy")
    func lapsing() async throws {
        try await Self.run(required: 1) { board, key in
            let denied = try await board.file("DELETE", key)
            try await board.change(.post, denied + "/deny", as: board.first.authorization).expect(200, "DENIED")
            try await board.change(.post, denied + "/approve", as: board.second.authorization).expect(400, "DENIED")
            try await board.change(.post, denied + "/result").expect(400, "DENIED")

            let abandoned = try await board.file("DELETE", key)
            #expect(try await board.vote(abandoned, as: board.first.authorization) == "APPROVED")
            try await board.change(.post, abandoned + "/deny", as: board.second.authorization).expect(200, "DENIED")
            try await board.change(.post, abandoned + "/result").expect(400, "DENIED")

            let approved = try await board.file("DELETE", key)
            #expect(try await board.vote(approved, as: board.first.authorization) == "APPROVED")
            let policy = #"{"approval_policy":{"app":"\#(board.second.id)"}}"#
            #expect(try await board.approved("PATCH", "groups/\(board.group)", policy, by: [board.first]) == 200)
            try await board.change(.post, approved + "/result").expect(403, "requires approval")
            #expect(try await board.vote(approved, as: board.second.authorization) == "APPROVED")
            // A request that was started before a crash is not run again.
            try await board.kms.execute("UPDATE approval_request SET started_at = 1")
            try await board.change(.post, approved + "/result").expect(409, "started before")
            try await board.kms.execute("UPDATE approval_request SET expiry = expiry - 7 * 86400")
            try await board.change(.post, approved + "/result").expect(404)
            try await board.kms.ask(.get, key, as: board.admin).expect(200)
        }
    }

    @Test("an approval opens only the groups that were asked")
    func otherGroups() async throws {
        try await Self.run(required: 1) { board, _ in
            let policy = #"{"approval_policy":{"app":"\#(board.first.id)"}}"#
            try await board.change(.patch, "groups/\(board.second.group)", policy).expect(200)
            var record = ApprovalRecord(
                id: "", acctID: "", requester: Creator(user: ""), method: "", operation: "", description: nil,
                subjects: [], groups: [board.group], createdAt: .now)
            #expect(board.kms.core.guardedGroups.closed(to: record) == [board.group, board.second.group])
            record.approvers = [Creator(app: board.first.id)]
            #expect(board.kms.core.guardedGroups.closed(to: record) == [board.second.group])
        }
    }

    @Test("a secret result is delivered once and never stored, and another only while its key is usable")
    func results() async throws {
        try await Self.run(required: 1) { board, key in
            let block = #""alg":"AES","mode":"ECB","cipher":"\#(Self.value)","plain":"\#(Self.value)""#
            func run(_ method: String, _ path: String, _ body: String, giving field: String) async throws -> String {
                let request = try await board.file(method, path, body)
                #expect(try await board.vote(request, as: board.first.authorization) == "APPROVED")
                try await board.change(.post, request + "/result").expect(200, #""\#(field)":""#)
                return request + "/result"
            }
            for result in [
                try await run("GET", key + "/export", "null", giving: "value"),
                try await run("POST", key + "/decrypt", "{\(block)}", giving: "plain"),
                try await run("GET", "apps/\(board.second.id)/credential", "null", giving: "secret"),
                try await run(
                    "POST", "/crypto/v1/keys/copy", #"{"key":{"name":"k"},"transient":true}"#, giving: "transient_key"),
            ] {
                try await board.change(.post, result).expect(403, "already delivered")
            }
            let sql = "SELECT count(sealed_result) FROM approval_request"
            #expect(try await board.kms.core.pool.read { try Int.fetchOne($0, sql: sql) } == 0)

            let result = try await run("POST", key + "/encrypt", "{\(block)}", giving: "cipher")
            try await board.change(.post, result).expect(200, "cipher")
            #expect(try await board.approved("PATCH", key, #"{"enabled":false}"#, by: [board.first]) == 200)
            try await board.change(.post, result).expect(403, "lost a permission")
        }
    }

    @Test("nobody sees the credentials in a request, and only approvers see its plaintext, until it is decided")
    func redaction() async throws {
        try await Self.run(required: 1) { board, key in
            let secrets = #""value":"HIDDEN","user_password":"HIDDEN","credential":{"secret":"HIDDEN"}"#
            for ending in ["/deny", "/approve"] {
                let request = try await board.file("POST", key + "/encrypt", #"{"plain":"INPUT",\#(secrets)}"#)
                let approver = try await board.change(.get, request, as: board.first.authorization).expect(200, "INPUT")
                let requester = try await board.change(.get, request).expect(200, "<redacted>")
                #expect(!(approver.text + requester.text).contains("HIDDEN") && !requester.text.contains("INPUT"))
                try await board.change(.post, request + ending, as: board.first.authorization).expect(200)
                _ = try await board.change(.post, request + "/result")
                let id = String(request.suffix(36))
                let box = try #require(await board.kms.core.pool.read { try ApprovalStore.sealedBody(id, in: $0) })
                let stored = try board.kms.core.engine.open(box, as: .approvalBody(id: id)).text
                #expect(!stored.contains("HIDDEN") && !stored.contains("INPUT"), "\(ending): \(stored)")
            }
        }
    }
}
