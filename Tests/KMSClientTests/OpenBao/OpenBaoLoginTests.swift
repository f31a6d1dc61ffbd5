// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct OpenBaoLoginTests {
    private let kms: Transcript

    init() throws {
        kms = try Transcript()
        kms.headers = "X-Vault-Request: true"
        kms.names = [
            "issued": #"200 {"auth":{"client_token":"canary-issued","lease_duration":100}}"#,
            "token": "[Authorization: Bearer canary-issued; X-Vault-Request: true]",
            "approle": #"POST /v1/auth/approle/login {"role_id":"name","secret_id":"canary-secret"}"#,
        ]
    }

    private func backend(_ settings: String) throws -> any Backend {
        try kms.backend(Transcript.openBaoSlot + settings)
    }

    @Test(arguments: [
        ("auth = 'approle'", "name:canary", #"auth/approle/login {"role_id":"name","secret_id":"canary"}"#),
        ("auth = 'userpass'", "a/b:canary: x", #"auth/userpass/login/a%2Fb {"password":"canary: x"}"#),
        ("auth = 'userpass'\nauth_mount = 'my/ldap'", "a:canary", #"auth/my/ldap/login/a {"password":"canary"}"#),
        ("auth = 'jwt'", "a.b.c", #"auth/jwt/login {"jwt":"a.b.c"}"#),
        (
            "auth = 'kubernetes'\nauth_role = 'web'\njwt_file = 'jwt'", "",
            #"auth/kubernetes/login {"role":"web","jwt":"d.e.f"}"#
        ),
    ])
    func eachMethodGetsATokenInItsNamespaceAndRevokesIt(settings: String, pin: String, login: String) throws {
        try kms.folder.write("d.e.f\n", to: "jwt")
        let backend = try backend("namespace = 'team'\nmount = 'my keys'\n" + settings)
        try kms.expect(
            """
            POST /v1/team/\(login) -> $issued
            GET /v1/team/my%20keys/keys/web $token -> 404 {"errors":[]}
            POST /v1/team/auth/token/revoke-self $token -> 204
            """
        ) {
            try backend.logIn(pin)
            _ = try backend.objects(named: "web")
            backend.signOut(deadline: soon)
        }
    }

    @Test func aRefusalPausesLoginsAndAnOutageDoesNot() throws {
        let backend = try backend("auth = 'approle'")
        let logIn = { try backend.logIn("name:canary-secret") }
        kms.expect(#"$approle -> 503 {"errors":["Vault is sealed"]}"#, fails: .unavailable, "sealed", logIn)
        kms.expect(#"$approle -> 400 {"errors":["bad canary-secret"]}"#, fails: .unauthenticated, "not shown", logIn)
        kms.expect("", fails: .unauthenticated, "logins pause", logIn)
        backend.forgetRefusedLogins()
        try kms.expect("$approle -> $issued", logIn)
        kms.expect(#"$approle -> 200 {"auth":{"client_token":""}}"#, fails: .unauthenticated, "second factor", logIn)
    }

    @Test func aRefusedPasswordPausesLoginsToo() throws {
        let backend = try backend("auth = 'userpass'")
        let logIn = { try backend.logIn("a:canary") }
        kms.expect(
            #"POST /v1/auth/userpass/login/a {"password":"canary"} -> 403"#, fails: .unauthenticated, "403", logIn)
        kms.expect("", fails: .unauthenticated, "logins pause", logIn)
    }

    @Test func aRoleThatLimitsUsesIsReported() throws {
        let backend = try backend("auth = 'approle'")
        try kms.expect(#"$approle -> 200 {"auth":{"client_token":"t","num_uses":5}}"#) {
            try backend.logIn("name:canary-secret")
        }
        expectText(backend.loginReport?.warning?.detail, has: "only 5 requests")
    }

    @Test func eachLoginReadsTheJWTFileAndFallsBackToTheLastJWT() throws {
        try kms.folder.write("a.b.c", to: "jwt")
        let backend = try backend("auth = 'jwt'\njwt_file = 'jwt'")
        let refused = #"POST /v1/auth/jwt/login {"jwt":"d.canary.f"} -> 400 {"errors":["d.canary.f is expired"]}"#
        try kms.folder.write("d.canary.f", to: "jwt")
        kms.expect(refused, fails: .unauthenticated, "Check auth_role") { try backend.logIn() }
        try kms.folder.write("no JWT", to: "jwt")
        kms.expect(refused, fails: .unauthenticated, "a cached JWT was used") { try backend.logIn() }
    }

    @Test func anAgentGetsNoCredentialAndKeepsItsToken() throws {
        let backend = try backend("auth = 'agent'")
        try kms.expect(#"GET /v1/auth/token/lookup-self -> 200 {"data":{}}"#) {
            try backend.logIn()
            backend.signOut(deadline: soon)
        }
    }

    @Test func aTokenIsCheckedAndRenewedOnlyIfItIsRenewable() throws {
        let backend = try backend("")
        kms.names["lookup"] = "GET /v1/auth/token/lookup-self $token"
        let logIn = { try backend.logIn("canary-issued") }
        kms.expect(#"$lookup -> 503 {"errors":["canary-issued"]}"#, fails: .unavailable, "not shown", logIn)
        try kms.expect(#"$lookup -> 403 {"errors":["1 error occurred:\n\t* permission denied\n\n"]}"#, logIn)
        expectText(backend.loginReport?.warning?.detail, has: "denies lookup-self")
        let renewal = #"POST /v1/auth/token/renew-self $token {} -> $issued"#
        for (isRenewable, next) in [(true, renewal), (false, #"$lookup -> 200 {"data":{}}"#)] {
            try kms.expect(#"$lookup -> 200 {"data":{"ttl":100,"renewable":\#(isRenewable)}}"#, logIn)
            kms.clock.advance(seconds: 70)
            try kms.expect(next) { try backend.keepReady(deadline: soon) }
        }
    }

    @Test func aTokenNearItsMaximumTTLIsReplaced() throws {
        let backend = try backend("auth = 'approle'")
        try kms.expect("$approle -> $issued") { try backend.logIn("name:canary-secret") }
        kms.clock.advance(seconds: 70)
        try kms.expect(
            """
            POST /v1/auth/token/renew-self $token {} -> 200 {"auth":{"lease_duration":30}}
            $approle -> $issued
            """
        ) { try backend.keepReady(deadline: soon) }
    }

    @Test func healthNeedsNoTokenAndAcceptsAStandby() throws {
        let backend = try backend("")
        let check = "GET /v1/sys/health?standbyok=true&perfstandbyok=true -> "
        try kms.expect(check + "200 {}") { try backend.health(deadline: soon) }
        kms.expect(check + "503 {}", fails: .unavailable, "503") { try backend.health(deadline: soon) }
    }

    @Test func onlyANodesFailureIsAnOutage() throws {
        let rules = try kms.slot(Transcript.openBaoSlot).transportRules
        let cases = [
            (307, "", 503), (412, "", 503), (403, "permission denied", 403), (500, "internal error", 500),
            (500, "local node not active but active cluster node not found", 503),
            (500, "failed to look up namespace from the token", 403),
            (500, "put failed due to value being too large", 400),
            (500, #"1 error occurred:\n\t* crypto/rsa: decryption error"#, 400), (500, "no such key version", 400),
            (500, "requested version for signing is too low", 400), (500, "refusing to use soft-deleted key", 400),
        ]
        for (status, error, meaning) in cases {
            #expect(rules.statusOf?(answer(status, #"{"errors":["\#(error)"]}"#)) == meaning, "\(error)")
        }
        let origins = [#"{"errors":[]}"#, #"{"request_id":"1"}"#, "{}", "<html>"].map {
            rules.originOf?(answer(403, $0))
        }
        #expect(origins == [.kms, .kms, .otherServer, .otherServer])
    }

    @Test(arguments: ["mount", "auth_mount", "namespace"])
    func aPathCannotLeaveItsPlace(setting: String) {
        for path in ["a/../sys", "a//b", "."] {
            expectText(kms.mistake(Transcript.openBaoSlot + "\(setting) = '\(path)'"), has: "it must be a path")
        }
    }
}
