// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct GoogleCredentialTests {
    private let kms: Transcript
    private let user = """
        "type":"authorized_user","client_id":"c","client_secret":"canary-secret","refresh_token":"canary-refresh",
        "token_uri":"https://oauth.test/token"
        """
    private let external = """
        "type":"external_account","audience":"pool","subject_token_type":"jwt","token_url":"https://sts.test/token"
        """

    init() throws {
        kms = try Transcript()
        kms.headers = "Accept: application/json; Content-Type: application/x-www-form-urlencoded"
        kms.names = [
            "refresh":
                "POST https://oauth.test/token grant_type=refresh_token&client_id=c&client_secret=canary-secret&refresh_token=canary-refresh",
            "exchange":
                "POST https://sts.test/token grant_type=$urn%3Agrant-type%3Atoken-exchange&audience=pool&scope=https%3A%2F%2Fwww.googleapis.com%2Fauth",
            "subject": "requested_token_type=$urn%3Atoken-type%3Aaccess_token&subject_token_type=jwt&subject_token",
            "urn": "urn%3Aietf%3Aparams%3Aoauth", "issued": #"200 {"access_token":"canary-token","expires_in":3600}"#,
            "keys": "/v1/projects/p/locations/l/keyRings/r/cryptoKeys", "folder": kms.folder.path,
        ]
    }

    private func file(_ fields: String, mode: Int = 0o600) throws -> [String: String] {
        [
            "GOOGLE_APPLICATION_CREDENTIALS": try kms.folder.write(
                "{\(kms.expand(fields))}", to: "google.json", mode: mode)
        ]
    }

    /// Logs in, and sends one request with the token.
    private func expectLogin(
        _ script: String, _ variables: [String: String], settings: String = "", headers: String = "",
        at place: SourceLocation = #_sourceLocation
    ) throws {
        let backend = try kms.backend(Transcript.googleSlot + settings, variables)
        let list = "\nGET $keys?pageSize=100 [Authorization: Bearer canary-token\(headers)] -> 200 {}"
        try kms.expect(script + list, at: place) {
            try backend.logIn()
            _ = try backend.names()
        }
    }

    @Test func aServiceAccountSignsItsOwnTokenForTheKMS() throws {
        let keys = try BackendKeys.get()
        let account = """
            "type":"service_account","client_email":"a@p","private_key_id":"k","private_key":\(quoted(try keys.rsa.pem().text))
            """
        let transport = ScriptedTransport { _, count in answer(count == 0 ? 404 : 401, "{}") }
        let backend = BackendTable.make(try kms.slot(Transcript.googleSlot, file(account)), transport: transport)
        try backend.logIn()
        let (header, claims) = try keys.verified(transport.requests.last?.authorization?.text.dropFirst(7) ?? "")
        #expect(try header == JSON(#"{"alg":"RS256","typ":"JWT","kid":"k"}"#) && claims.lifetime == 3_600)
        #expect(["iss", "sub", "aud"].map { claims[$0]?.text } == ["a@p", "a@p", "https://cloudkms.googleapis.com/"])
        kms.expect("", fails: .unauthenticated, "401") { try backend.logIn() }
    }

    @Test func aUsersRefreshTokenGoesOnlyToItsEndpoint() throws {
        try expectLogin(
            "$refresh -> $issued", file(user + #","quota_project_id":"q""#), headers: "; x-goog-user-project: q")
    }

    @Test func aWorkforceUserSendsItsClientInAHeader() throws {
        kms.headers = kms.headers.replacing(
            "json; ", with: "json; Authorization: Basic \(base64(Array("c:canary-secret".utf8))); ")
        let fields = user.replacing("authorized", with: "external_account_authorized").replacing("_uri", with: "_url")
        try expectLogin(
            "POST https://oauth.test/token grant_type=refresh_token&refresh_token=canary-refresh -> $issued",
            file(fields))
    }

    @Test func anExternalTokenIsExchanged() throws {
        try kms.folder.write("subject\n", to: "token")
        let fromFile = external + #","credential_source":{"file":"$folder/token"}"#
        try expectLogin("$exchange%2Fcloudkms&$subject=subject -> $issued", file(fromFile, mode: 0o644))
        let fromURL = """
            ,"service_account_impersonation_url":"https://iam.test/a@p:token","credential_source":{"headers":{"A":"b"},
            "url":"https://identity.test/id","format":{"type":"json","subject_token_field_name":"id"}}
            """
        try expectLogin(
            """
            GET https://identity.test/id [A: b] -> 200 {"id":"subject","other":1}
            $exchange%2Fiam&$subject=subject -> 200 {"access_token":"source"}
            POST https://iam.test/a@p:token [Authorization: Bearer source]
                {"scope":["https://www.googleapis.com/auth/cloudkms"],"lifetime":"3600s"} -> 200 {"accessToken":"canary-token"}
            """, file(external + fromURL))
    }

    @Test func aRefusedImpersonationNamesTheRoleAndNoToken() throws {
        let fields = """
            "type":"impersonated_service_account","service_account_impersonation_url":"https://iam.test/token",
            "delegates":["d"],"source_credentials":{\(user)}
            """
        let backend = try kms.backend(Transcript.googleSlot, file(fields))
        kms.expect(
            """
            $refresh -> $issued
            POST https://iam.test/token [Authorization: Bearer canary-token]
                {"scope":["https://www.googleapis.com/auth/cloudkms"],"lifetime":"3600s","delegates":["d"]} -> 403 canary-token
            """, fails: .unauthenticated, "serviceAccountTokenCreator"
        ) { try backend.logIn() }
    }

    @Test func theMetadataServerSettingTakesPrecedenceOverVariables() throws {
        let variables = try file(user).merging(["GCE_METADATA_HOST": "127.0.0.1:1"]) { $1 }
        try expectLogin("$refresh -> $issued", variables)
        try expectLogin(
            "GET http://127.0.0.1:1/computeMetadata/v1/instance/service-accounts/default/token [Metadata-Flavor: Google] -> $issued",
            variables, settings: "metadata_server = true")
        let off = try kms.slot(Transcript.googleSlot + "metadata_server = false", ["GCE_METADATA_HOST": "127.0.0.1:1"])
        #expect(off.credential == nil)
    }

    @Test func anUnsafeFileOrKeyRingIsRefused() throws {
        let cases = [
            (user, 0o644, "chmod 600"), (user + #","universe_domain":"other.test""#, 0o600, "universe_domain"),
            (user.replacing("https://oauth.test", with: "http://127.0.0.1"), 0o600, "invalid URL"),
            (external + #","credential_source":{"executable":{}}"#, 0o600, "executable credential_source"),
            (external + #","credential_source":{"url":"http://identity.test/"}"#, 0o600, "invalid URL"),
        ]
        for (fields, mode, words) in cases {
            expectText(kms.mistake(Transcript.googleSlot, try file(fields, mode: mode)), has: words)
        }
        for ring in ["keyRings/..", "keyRings/r?x", "other/r"] {
            expectText(kms.mistake(Transcript.googleSlot.replacing("keyRings/r", with: ring)), has: "resource name")
        }
    }

    /// It only reads the configuration.
    @Test func theDefaultMetadataServerIsInternal() throws {
        _ = try kms.slot(Transcript.googleSlot + "metadata_server = true")
        #expect(kms.tokenService?.endpoints == ["http://metadata.google.internal"])
    }
}
