// SPDX-License-Identifier: Apache-2.0
import HTTPTypes
import KMSStore
import Testing

@Suite("A password that an administrator chose")
struct AssignedPasswordTests {
    @Test("it cannot vote until its user has changed it, also after a reset")
    func cannotVote() async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: 1)
            let person = try await kms.person("p@x", .auditor)
            let members = #"[{"user":"\#(person.id)"},{"app":"\#(board.first.id)"}]"#
            let policy = #"{"approval_policy":{"quorum":{"n":1,"members":\#(members)}}}"#
            #expect(try await board.approved("PATCH", "groups/\(board.group)", policy, by: [board.first]) == 200)

            func voteAfterChanging(_ password: String) async throws {
                let session = try await kms.login("p@x", password: password)
                let request = try await board.file()
                for new in [password, "one of their own"] {
                    for vote in ["/approve", "/deny"] {
                        try await board.change(.post, request + vote, as: session).expect(403, "kmsctl password")
                    }
                    let change = #"{"current_password":"\#(password)","new_password":"\#(new)"}"#
                    try await board.change(.post, "users/change_password", change, as: session).expect(204)
                }
                #expect(try await board.vote(request, as: session) == "APPROVED")
            }
            try await voteAfterChanging(TestKMS.password)
            let reset = #"{"user_password":"another long one"}"#
            #expect(try await board.approved("PATCH", "users/\(person.id)", reset, by: [board.first]) == 200)
            try await voteAfterChanging("another long one")
        }
    }
}
