import FortanixAPI
import Testing

/// kmsd accepts Fortanix DSM's forms of requests beside its own.
struct DSMFormsTests {
    @Test func sortsAppsByAppName() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            for name in ["b", "c", "a"] { _ = try await kms.app(name) }
            let apps = try await kms.ask(.get, "/sys/v1/apps?sort=app_name:desc", as: admin).json([App].self)
            #expect(apps.map(\.name) == ["c", "b", "a"])
            #expect(try await kms.ask(.get, "/sys/v1/groups?sort=app_name", as: admin).status == 400)
        }
    }

    @Test func invitesANewAddressWithAPassword() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let invitation = #"{"user_email":"n@x","user_password":"long enough","account_role":["ACCOUNTAUDITOR"]}"#
            let user = try await kms.ask(.post, "/sys/v1/users/invite", invitation, as: admin).json(User.self)
            #expect(user.accountRole == ["ACCOUNTAUDITOR", "STATEENABLED"])
            #expect(try await kms.ask(.post, "/sys/v1/users/invite", invitation, as: admin).status == 409)
            #expect(try await kms.ask(.delete, "/sys/v1/users/\(user.userID)/accounts", as: admin).status == 204)
            #expect(try await kms.ask(.get, "/sys/v1/users/\(user.userID)", as: admin).status == 404)
        }
    }

    /// A misspelled policy must not remove the present one.
    @Test(arguments: [
        ("{}", 200), (#""remove""#, 200), (#"{"qourum":{}}"#, 400), (#"{"user":null}"#, 400), ("[]", 400),
    ])
    func onlyAnEmptyPolicyIsARemoval(policy: String, status: Int) async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let path = "/sys/v1/groups/\(try await kms.app("web").group)"
            #expect(try await kms.ask(.patch, path, #"{"approval_policy":\#(policy)}"#, as: admin).status == status)
        }
    }
}
