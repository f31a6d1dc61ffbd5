// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import HTTPTypes
import Testing

/// A guarded group and the two apps that decide for it.
struct Board: Sendable {
    let kms: TestKMS
    let admin: String
    let group: String
    let first: TestKMS.TestApp
    let second: TestKMS.TestApp

    init(_ kms: TestKMS, required: Int) async throws {
        self.kms = kms
        admin = try await kms.administrator()
        group = try await kms.app("guarded").group
        first = try await kms.app("first")
        second = try await kms.app("second")
        let set = try await setPolicy(required)
        #expect(set.status == 200, "\(set.text)")
    }

    func setPolicy(_ required: Int) async throws -> TestKMS.Answer {
        let members = [first, second].map { #"{"app":"\#($0.id)"}"# }.joined(separator: ",")
        return try await change(
            .patch, "groups/\(group)", #"{"approval_policy":{"quorum":{"n":\#(required),"members":[\#(members)]}}}"#
        )
    }

    func change(_ method: HTTPRequest.Method, _ path: String, _ body: String? = nil, as caller: String? = nil)
        async throws -> TestKMS.Answer
    {
        try await kms.ask(method, "/sys/v1/" + path, body, as: caller ?? admin)
    }

    struct Request: Decodable {
        var request_id: String
        var status: String
    }

    struct Result: Decodable { var status: Int }

    /// The status of a request that these apps have approved.
    func approved(
        _ method: String, _ path: String, _ body: String, by approvers: [TestKMS.TestApp]
    ) async throws -> Int {
        let request = try await file(method, path, body)
        for app in approvers {
            let answer = try await change(.post, request + "/approve", as: app.authorization)
            #expect(answer.status == 200, "\(answer.text)")
        }
        let result = try await change(.post, request + "/result")
        #expect(result.headers[.cacheControl] == "no-store")
        return try result.json(Result.self).status
    }

    /// The path of a new approval request; by default for a change of the guarded group.
    func file(_ method: String = "PATCH", _ path: String? = nil, _ body: String = "{}") async throws -> String {
        let path = path ?? "groups/\(group)"
        let operation = path.hasPrefix("/") ? path : "/sys/v1/" + path
        let draft = #"{"method":"\#(method)","operation":"\#(operation)","body":\#(body)}"#
        let filed = try await change(.post, "approval_requests", draft)
        #expect(filed.status == 201, "\(filed.text)")
        return "approval_requests/" + (try filed.json(Request.self).request_id)
    }

    /// The status of the approval request after a vote.
    func vote(_ request: String, as caller: String) async throws -> String {
        try await change(.post, request + "/approve", as: caller).json(Request.self).status
    }

    /// The app's current API key, as the administrator reads it.
    func key(of app: TestKMS.TestApp) async throws -> (secret: String, authorization: String) {
        let answer = try await change(.get, "apps/\(app.id)/credential")
        let secret = try #require(try answer.json(AppCredentialResponse.self).credential.secret)
        return (secret, TestKMS.basic(app.id, secret))
    }
}
