import FortanixAPI
import FoundationEssentials
import HTTPTypes
import Testing

@Suite("The audit log says what changed")
struct AuditChangesTests {
    /// Sends a change and returns the message of its record.
    private static func message(
        _ kms: TestKMS, _ admin: String, _ path: String, _ body: String?, method: HTTPRequest.Method = .patch
    ) async throws -> String {
        let answer = try await kms.ask(method, path, body, as: admin)
        #expect(answer.status < 300, "\(path): \(answer.text)")
        let log = try await kms.ask(.get, "/sys/v1/logs?size=1", as: admin).json(AuditResponse.self)
        return try #require(log.hits.first).source.message
    }

    @Test("each kind of object records old and new values, and no secret")
    func updates() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let web = try await kms.app("web")
            let kid = try await kms.key(
                #"{"name":"k","obj_type":"AES","key_size":128,"key_ops":["ENCRYPT","DECRYPT"]}"#, web
            ).kid
            let draft = #"{"name":"p","source":{"language":"LUA","code":"a"},"add_groups":["\#(web.group)"]}"#
            let plugin = try await kms.ask(.post, "/sys/v1/plugins", draft, as: admin).json(Plugin.self).pluginID
            let user = "/sys/v1/users/\(try await kms.person("m@x", .member).id)"
            let account = "/sys/v1/accounts/\(try await kms.account())"
            let (key, app, group) = (
                "/crypto/v1/keys/\(kid ?? "")", "/sys/v1/apps/\(web.id)", "/sys/v1/groups/\(web.group)"
            )
            let secret = "0123456789abcdefghijklmnopqrstuvwxyz-secret"
            let settings = #"{"client_configurations":{"common":{"token":"\#(secret)"}}}"#
            let member = #"User "m@x" updated (ACCOUNTMEMBER STATEENABLED)"#
            let rows: [(String, String, String)] = [
                (key, #"{"enabled":false}"#, #"User "admin@localhost" updated "k": enabled from true to false"#),
                (key, #"{"enabled":false}"#, #"User "admin@localhost" updated "k""#),
                (
                    key, #"{"name":"l","key_ops":["DECRYPT"],"custom_metadata":{"a b":"c"}}"#,
                    #"User "admin@localhost" updated "l": key_ops from ['ENCRYPT', 'DECRYPT'] to ['DECRYPT']; "#
                        + "name from 'k' to 'l'; custom_metadata.'a b' from none to 'c'"
                ),
                (
                    app, #"{"mod_groups":{"\#(web.group)":["SIGN"]}}"#,
                    #"App "web" updated: groups.\#(web.group) from 'all' to ['SIGN']"#
                ),
                (app, #"{"credential":{"secret":"\#(secret)"}}"#, #"App "web" updated, with a new credential"#),
                (app, settings, #"App "web" updated: client_configurations changed"#),
                (
                    app, #"{"description":"x\" generated \"y'\n\u202e"}"#,
                    #"App "web" updated: description from none to 'x\u{22} generated \u{22}y\'\u{a}\u{202e}'"#
                ),
                (
                    user, #"{"user_password":"\#(secret)","first_name":"M"}"#,
                    member + ", with a new password: first_name from none to 'M'"
                ),
                (
                    user, #"{"add_groups":{"\#(web.group)":["GROUPAUDITOR"]}}"#,
                    member + ": groups.\(web.group) from none to ['GROUPAUDITOR']"
                ),
                (account, #"{"name":"a"}"#, #"Account "a" updated: name from 'default' to 'a'"#),
                (account, settings, #"Account "a" updated: client_configurations changed"#),
                (
                    "/sys/v1/plugins/\(plugin)", #"{"enabled":false,"source":{"language":"LUA","code":"\#(secret)"}}"#,
                    #"Plugin "p" updated: enabled from true to false; source.code changed"#
                ),
                (group, settings, #"Group "web" updated: client_configurations changed"#),
                (
                    group, #"{"approval_policy":{"quorum":{"members":[{"app":"\#(web.id)"}]}}}"#,
                    #"Group "web" updated: approval_policy.quorum.members from none to [{app '\#(web.id)'}]; "#
                        + "approval_policy.quorum.n from none to 1"
                ),
            ]
            for (path, body, expected) in rows {
                let message = try await AuditChangesTests.message(kms, admin, path, body)
                #expect(message == expected)
            }
        }
    }

    @Test("rotation, revocation and destruction record the fields that they change")
    func lifeCycle() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let old = try await kms.key(#"{"name":"k","obj_type":"EC","elliptic_curve":"NistP256"}"#, kms.app("web"))
            let key = "/crypto/v1/keys/\(old.kid ?? "")"
            for (path, body, part) in [
                ("/crypto/v1/keys/rekey", #"{"name":"k"}"#, "updated the previous key: name from 'k' to 'k"),
                (key + "/revoke", #"{"code":"Superseded"}"#, "state from 'Active' to 'Deactivated'"),
                (key + "/destroy", "{}", "state from 'Deactivated' to 'Destroyed'"),
            ] {
                let message = try await AuditChangesTests.message(kms, admin, path, body, method: .post)
                #expect(message.contains(part) && !message.contains("pub_key"), "\(message)")
            }
        }
    }

    @Test("a record is bounded, and padding does not hide a change")
    func bounded() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let kid = try await kms.key(#"{"name":"k","obj_type":"AES","key_size":128}"#, kms.app("web")).kid
            let long = String(repeating: #"\""#, count: 4000)
            let metadata = (0..<64).map { #""a\#($0)":"\#(long)""# }.joined(separator: ",")
            let body = #"{"description":"\#(long)","custom_metadata":{\#(metadata)},"enabled":false}"#
            let message = try await AuditChangesTests.message(kms, admin, "/crypto/v1/keys/\(kid ?? "")", body)
            #expect(message.utf8.count < 8192 && message.hasSuffix(" more"))
            #expect(message.contains("'…; enabled from true to false; "))
        }
    }
}
