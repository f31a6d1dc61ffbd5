import FortanixAPI
import FoundationEssentials
import HTTPTypes
import KMSSupport
import Testing

@Suite("Revoked access stays revoked")
struct RevocationTests {
    private static func login(_ kms: TestKMS, _ authorization: String) async throws -> String? {
        try await token(kms.ask(.post, "/sys/v1/session/auth", as: authorization))
    }

    private static func token(_ answer: TestKMS.Answer) throws -> String? {
        answer.status == 200 ? "Bearer " + (try answer.json(AuthResponse.self).accessToken) : nil
    }

    /// Runs `revoke` while three clients log in and one renews its session, until each is refused.
    ///
    /// - Returns: the last token of each client.
    private static func tokens(
        _ kms: TestKMS, _ authorization: String, during revoke: () async throws -> TestKMS.Answer
    ) async throws -> [String] {
        let first = try #require(try await login(kms, authorization))
        let isRevoked = Locked(false)
        return try await withThrowingTaskGroup(of: String.self) { group in
            for client in 0..<4 {
                group.addTask {
                    var last = first
                    while !isRevoked.withLock({ $0 }) {
                        let answer =
                            client == 0
                            ? try await kms.ask(.post, "/sys/v1/session/reauth", as: last)
                            : try await kms.ask(.post, "/sys/v1/session/auth", as: authorization)
                        guard let next = try token(answer) else { break }
                        last = next
                        // A login from memory never suspends, and would starve the other tasks.
                        await Task.yield()
                    }
                    return last
                }
            }
            let answer = try await revoke()
            isRevoked.withLock { $0 = true }
            #expect(answer.status == 200)
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    @Test("replacing an API key under constant logins leaves no session of an old key")
    func keyReplacements() async throws {
        let rounds = ProcessInfo.processInfo.environment["KEY_REPLACEMENTS"].flatMap { Int($0) } ?? 20
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let path = "/sys/v1/apps/\(try await kms.app("web").id)"
            let others = kms.core.sessions.count
            for round in 0..<rounds {
                let key = try await kms.ask(.get, path + "/credential", as: admin).json(AppCredentialResponse.self)
                let authorization = TestKMS.basic(key.appID, try #require(key.credential.secret))
                let tokens = try await RevocationTests.tokens(kms, authorization) {
                    try await kms.ask(.post, path + "/reset_secret", as: admin)
                }
                try #require(kms.core.sessions.count == others, "round \(round)")
                for token in tokens {
                    try #require(try await kms.ask(.post, "/sys/v1/session/refresh", as: token).status == 401)
                }
            }
        }
    }

    @Test("disabling under constant logins leaves no session to return with the app or user", arguments: [false, true])
    func disabling(isUser: Bool) async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let (app, person) = (try await kms.app("web"), try await kms.person("m@x", .member))
            let (path, field) =
                isUser ? ("/sys/v1/users/\(person.id)", "enable") : ("/sys/v1/apps/\(app.id)", "enabled")
            let authorization = isUser ? TestKMS.basic(person.email, TestKMS.password) : app.authorization
            for _ in 0..<10 {
                let tokens = try await RevocationTests.tokens(kms, authorization) {
                    try await kms.ask(.patch, path, #"{"\#(field)":false}"#, as: admin)
                }
                #expect(try await kms.ask(.patch, path, #"{"\#(field)":true}"#, as: admin).status == 200)
                for token in tokens {
                    try #require(try await kms.ask(.post, "/sys/v1/session/refresh", as: token).status == 401)
                }
            }
        }
    }

    @Test("a session works only while the key that opened it does")
    func gracePeriod() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let app = try await kms.app("web")
            let session = try #require(try await RevocationTests.login(kms, app.authorization))
            let (path, grace) = ("/sys/v1/apps/\(app.id)/reset_secret", #"{"credential_migration_period":600}"#)
            // Only one previous key is kept, so the second replacement ends the first key.
            for status in [200, 401] {
                #expect(try await kms.ask(.post, path, grace, as: admin).status == 200)
                for authorization in [app.authorization, session] {
                    #expect(try await kms.ask(.get, "/crypto/v1/keys", as: authorization).status == status)
                }
            }
        }
    }

    @Test("a session in another account does not return to the account that disabled its user")
    func otherAccount() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let account = try await kms.account()
            let person = try await kms.person("second@x", .administrator)
            let other = try await kms.ask(.post, "/sys/v1/accounts", #"{"name":"b"}"#, as: person.authorization)
                .json(Account.self).acctID
            let session = try await kms.login(person.email, account: other)
            for enable in [false, true] {
                let answer = try await kms.ask(
                    .patch, "/sys/v1/users/\(person.id)", #"{"enable":\#(enable)}"#, as: admin)
                #expect(answer.status == 200)
            }
            let select = #"{"acct_id":"\#(account)"}"#
            #expect(try await kms.ask(.post, "/sys/v1/session/select_account", select, as: session).status == 401)
            #expect(try await kms.ask(.get, "/sys/v1/groups", as: session).status == 200)
            _ = try await kms.login(person.email, account: account)
        }
    }

    @Test("a disabled or compromised key is neither exported nor wrapped nor copied to a transient key")
    func export() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let aes = #""obj_type":"AES","key_size":128,"key_ops":["WRAPKEY","EXPORT","APPMANAGEABLE"]"#
            _ = try await kms.key(#"{"name":"wrapper",\#(aes)}"#, app)
            for (method, end, body, reason) in [
                (.patch, "", #"{"enabled":false}"#, "disabled"),
                (.post, "/revoke", #"{"code":"KeyCompromise"}"#, "Compromised"),
            ] as [(HTTPRequest.Method, String, String, String)] {
                let kid = try #require(try await kms.key(#"{"name":"\#(reason)",\#(aes)}"#, app).kid)
                let key = #"{"kid":"\#(kid)"}"#
                let requests = [
                    ("keys/export", key),
                    ("wrapkey", #"{"key":{"name":"wrapper"},"subject":\#(key),"alg":"AES","mode":"KW"}"#),
                    ("keys/copy", #"{"key":\#(key),"transient":true}"#),
                ]
                for (path, body) in requests {
                    let answer = try await kms.post(path, body, app)
                    #expect(answer.status < 300 && answer.headers[.cacheControl] == "no-store", "\(answer.text)")
                }
                #expect(
                    try await kms.ask(method, "/crypto/v1/keys/\(kid)\(end)", body, as: app.authorization).status < 300)
                for (path, body) in requests { #expect(try await kms.post(path, body, app).status == 403, "\(path)") }
                #expect(try await kms.post("keys/export", key, app).text.contains(reason))
            }
        }
    }
}
