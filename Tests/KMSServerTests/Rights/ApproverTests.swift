import FortanixAPI
import HTTPTypes
import KMSModel
import KMSStore
import Testing

@Suite("Approvers keep their votes")
struct ApproverTests {
    @Test("an approver's API key is not had without the approval of its groups, by no administrator")
    func credentials() async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: 2)
            let roles = #"{"\#(board.first.group)":["GROUPADMINISTRATOR"]}"#
            let member = try await kms.person("member@x", .member, groups: roles).authorization
            let path = "apps/\(board.first.id)"
            let both = [board.first, board.second]
            for caller in [board.admin, member] {
                // Only the account's administrator may revoke the key, and a grace period revokes nothing.
                let period = #""credential_migration_period":\#(caller == member ? 0 : 60)"#
                for (method, end, body) in [
                    (HTTPRequest.Method.get, "/credential", nil), (.post, "/reset_secret", "{\(period)}"),
                    (.patch, "", #"{"credential":{"secret":null},\#(period)}"#),
                ] as [(HTTPRequest.Method, String, String?)] {
                    let answer = try await board.change(method, path + end, body, as: caller)
                    #expect(answer.status == 403 && answer.text == KMSError.approvalRequired.message, "\(answer.text)")
                }
                // What leaves the vote alone is free.
                #expect(try await board.change(.patch, path, #"{"description":"d"}"#, as: caller).status == 200)
            }
            #expect(try await kms.ask(.get, "/crypto/v1/keys", as: board.first.authorization).status == 200)
            #expect(try await board.approved("GET", path + "/credential", "null", by: both) == 200)
            // With its own key before, the app can be asked; afterwards it has another.
            #expect(try await board.approved("POST", path + "/reset_secret", "{}", by: both) == 200)
            #expect(try await kms.ask(.get, "/crypto/v1/keys", as: board.first.authorization).status == 401)
        }
    }

    @Test("an approver's password is not set without the approval of the group")
    func passwords() async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: 1)
            let person = try await kms.person("p@x", .auditor)
            let group = try await kms.app("other").group
            let policy =
                #"{"approval_policy":{"quorum":{"n":1,"members":[{"user":"\#(person.id)"},{"app":"\#(board.first.id)"}]}}}"#
            #expect(try await board.change(.patch, "groups/\(group)", policy).status == 200)
            let path = "users/\(person.id)"
            let reset = #"{"user_password":"another long one"}"#
            let refused = try await board.change(.patch, path, reset)
            #expect(refused.status == 403 && refused.text == KMSError.approvalRequired.message)
            #expect(try await board.change(.patch, path, #"{"first_name":"P"}"#).status == 200)
            let mark = "approvers_with_assigned_password"
            try await board.change(.get, "groups/\(group)").expect(200, mark)
            // Their own they change as ever.
            let change = #"{"current_password":"\#(TestKMS.password)","new_password":"a third long one"}"#
            #expect(
                try await board.change(.post, "users/change_password", change, as: person.authorization).status == 204)
            #expect(try await !board.change(.get, "groups/\(group)").text.contains(mark))
            #expect(try await board.approved("PATCH", path, reset, by: [board.first]) == 200)
            _ = try await kms.login(person.email, password: "another long one")
        }
    }

    @Test("an approver without whom nothing could be approved can be disabled, but not deleted")
    func lastApprovers() async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: 1)
            let path = "apps/\(board.second.id)"
            #expect(try await board.change(.patch, "apps/\(board.first.id)", #"{"enabled":false}"#).status == 200)
            let answer = try await board.change(.delete, path)
            #expect(answer.status == 409 && answer.text.contains(#""guarded""#), "\(answer.text)")
            #expect(try await kms.ask(.get, "/crypto/v1/keys", as: board.second.authorization).status == 200)
            #expect(try await board.change(.patch, "apps/\(board.first.id)", #"{"enabled":true}"#).status == 200)
            #expect(try await board.change(.delete, path).status == 204)
            #expect(try await board.change(.delete, "apps/\(board.first.id)").status == 409)

            let person = try await kms.person("p@x", .member)
            let group = try await kms.app("other").group
            let policy = #"{"approval_policy":{"user":"\#(person.id)"}}"#
            #expect(try await board.change(.patch, "users/\(person.id)", #"{"enable":false}"#).status == 200)
            #expect(try await board.change(.patch, "groups/\(group)", policy).status == 409)
            #expect(try await board.change(.patch, "users/\(person.id)", #"{"enable":true}"#).status == 200)
            #expect(try await board.change(.patch, "groups/\(group)", policy).status == 200)
            #expect(try await board.change(.patch, "users/\(person.id)", #"{"enable":false}"#).status == 200)
            #expect(try await board.change(.delete, "users/\(person.id)").status == 409)
        }
    }

    @Test("a group's administrator names only itself and its own apps, and never locks out the account's")
    func lockout() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let (own, foreign) = (try await kms.app("sandbox"), try await kms.app("web"))
            let member = try await kms.person("m@x", .member, groups: #"{"\#(own.group)":["GROUPADMINISTRATOR"]}"#)
            let colleague = try await kms.person("c@x", .member)
            for (approver, status) in [
                (#""app":"\#(foreign.id)""#, 403), (#""app":"\#(newID())""#, 403), (#""user":"\#(colleague.id)""#, 403),
                (#""app":"\#(own.id)""#, 200),
            ] {
                let policy = #"{"approval_policy":{"quorum":{"members":[{"user":"\#(member.id)"},{\#(approver)}]}}}"#
                let answer = try await kms.ask(.patch, "/sys/v1/groups/\(own.group)", policy, as: member.authorization)
                #expect(answer.status == status, "\(answer.text)")
            }
            let app = "/sys/v1/apps/\(own.id)"
            #expect(try await kms.ask(.post, app + "/reset_secret", as: admin).status == 200)
            #expect(try await kms.ask(.get, "/crypto/v1/keys", as: own.authorization).status == 401)
            #expect(try await kms.ask(.patch, app, #"{"credential":{"secret":null}}"#, as: admin).status == 200)
            #expect(try await kms.ask(.patch, app, #"{"enabled":false}"#, as: admin).status == 200)
            #expect(
                try await kms.ask(.patch, "/sys/v1/users/\(member.id)", #"{"enable":false}"#, as: admin).status == 200)
            #expect(try await kms.ask(.get, "/sys/v1/groups", as: member.authorization).status == 401)
            // The group stays guarded.
            let removal = #"{"approval_policy":"remove"}"#
            #expect(try await kms.ask(.patch, "/sys/v1/groups/\(own.group)", removal, as: admin).status == 403)
        }
    }

    @Test("a key that the administrator replaced works but has no vote, until a new key is approved")
    func suspendedVote() async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: 1)
            let path = "apps/\(board.first.id)"
            #expect(try await board.change(.post, path + "/reset_secret").status == 200)
            #expect(try await board.change(.get, path + "/credential").text.contains(#""vote_suspended":true"#))
            let key = try await board.key(of: board.first).authorization
            #expect(try await kms.ask(.get, "/crypto/v1/keys", as: key).status == 200)
            let request = try await board.file()
            for verb in ["/approve", "/deny"] {
                let answer = try await board.change(.post, request + verb, as: key)
                #expect(answer.status == 403 && answer.text.contains("suspended"), "\(answer.text)")
            }
            #expect(try await board.change(.get, request, as: key).status == 404)
            // The key that the administrator knows gets no grace period, in which it would vote.
            let secret = "0123456789abcdefghijklmnopqrstuvwxyz-approved"
            let body = #"{"credential":{"secret":"\#(secret)"},"credential_migration_period":600}"#
            #expect(try await board.approved("PATCH", path, body, by: [board.second]) == 200)
            #expect(try await board.change(.post, request + "/approve", as: key).status == 401)
            #expect(try await board.change(.get, path + "/credential").status == 403)
            #expect(try await board.vote(request, as: TestKMS.basic(board.first.id, secret)) == "APPROVED")
        }
    }

    @Test("a group that needs a suspended vote recovers with the last key that had it")
    func recovery() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("approver")
            let board = try await Board(kms, required: 1)
            let old = try await board.key(of: app)
            let policy = #"{"approval_policy":{"app":"\#(app.id)"}}"#
            #expect(try await board.approved("PATCH", "groups/\(board.group)", policy, by: [board.first]) == 200)
            let path = "apps/\(app.id)"
            for _ in 0..<2 { #expect(try await board.change(.post, path + "/reset_secret").status == 200) }
            // Neither the key in between nor a change of another group restores the vote.
            let known = try await board.key(of: app)
            #expect(
                try await board.change(.patch, path, #"{"credential":{"secret":"\#(known.secret)"}}"#).status == 200)
            #expect(try await board.change(.patch, "groups/\(app.group)", #"{"description":"d"}"#).status == 200)
            let request = try await board.file()
            #expect(try await board.change(.post, request + "/approve", as: known.authorization).status == 403)
            #expect(try await board.change(.patch, path, #"{"credential":{"secret":"\#(old.secret)"}}"#).status == 200)
            #expect(try await board.vote(request, as: old.authorization) == "APPROVED")
        }
    }

    @Test(
        "the vote of an approver who is deleted, disabled or loses its key is withdrawn",
        arguments: ["delete", "disable", "replace"], [false, true])
    func withdrawnVote(how: String, wasApproved: Bool) async throws {
        try await TestKMS.run { kms in
            let board = try await Board(kms, required: 1)
            let third = try await kms.app("third")
            let members = [board.first, board.second, third].map { #"{"app":"\#($0.id)"}"# }.joined(separator: ",")
            let policy = #"{"approval_policy":{"quorum":{"n":2,"members":[\#(members)]}}}"#
            #expect(try await board.approved("PATCH", "groups/\(board.group)", policy, by: [board.first]) == 200)
            let request = try await board.file()
            #expect(try await board.vote(request, as: board.first.authorization) == "PENDING")
            if wasApproved { #expect(try await board.vote(request, as: board.second.authorization) == "APPROVED") }
            let path = "apps/\(board.first.id)"
            switch how {
            case "delete":
                #expect(try await board.change(.delete, path).status == 204)
            case "disable":
                for enabled in [false, true] {
                    #expect(try await board.change(.patch, path, #"{"enabled":\#(enabled)}"#).status == 200)
                }
            default:
                #expect(try await board.change(.post, path + "/reset_secret").status == 200)
                #expect(
                    try await board.approved("POST", path + "/reset_secret", "{}", by: [board.second, third]) == 200)
            }
            #expect(try await board.vote(request, as: board.second.authorization) == "PENDING")
            #expect(try await board.change(.post, request + "/result").status == 400)
            #expect(try await board.vote(request, as: third.authorization) == "APPROVED")
        }
    }
}
