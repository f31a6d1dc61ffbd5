// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct AzureCredentialTests {
    private let kms: Transcript
    private let application = Transcript.azureSlot + "tenant_id = 't'\nclient_id = 'c'\nauthority_host = 'login.test'\n"

    init() throws {
        kms = try Transcript()
        kms.headers = "Accept: application/json; Content-Type: application/x-www-form-urlencoded"
        kms.names = [
            "grant":
                "POST https://login.test/t/oauth2/v2.0/token grant_type=client_credentials&client_id=c&scope=$vault%2F.default",
            "assertion":
                "client_assertion_type=urn%3Aietf%3Aparams%3Aoauth%3Aclient-assertion-type%3Ajwt-bearer&client_assertion",
            "vault": "https%3A%2F%2Fvault.azure.net",
            "issued": #"200 {"access_token":"canary-token","expires_in":3600}"#,
            "read": "GET /keys/web?api-version=7.4 [Authorization: Bearer canary-token]", "folder": kms.folder.path,
        ]
    }

    @Test func aSecretGoesOnlyToTheAuthorityAndItsFileIsReadAgain() throws {
        try kms.folder.write("canary&1\n", to: "secret")
        let backend = try kms.backend(application + "client_secret = 'file:$folder/secret'")
        try kms.expect("$grant&client_secret=canary%261 -> $issued") { try backend.logIn() }
        try kms.folder.write("canary2", to: "secret")
        try kms.expect("$read -> 401\n$grant&client_secret=canary2 -> $issued\n$read -> 404 {}") {
            try backend.objects(named: "web")
        }
    }

    @Test func aCertificateSignsAShortLivedAssertionForTheAuthority() throws {
        let keys = try BackendKeys.get()
        let certificate = try keys.rsa.certificate(from: .now)
        let text = try String(decoding: certificate.pem(), as: UTF8.self) + keys.rsa.pem().text
        try kms.folder.write(text, to: "client.pem")
        let backend = try kms.backend(application + "client_certificate = 'client.pem'")
        try kms.expect("$grant&$assertion=* -> $issued") { try backend.logIn() }
        let (header, claims) = try keys.verified(kms.request("/token").text.split(separator: "=").last ?? "")
        let thumbprint = Base64URL.text(try Digest.hash(certificate.der, .sha1, in: keys.context))
        #expect(try header == JSON(#"{"alg":"RS256","typ":"JWT","x5t":"\#(thumbprint)"}"#))
        #expect(
            ["iss", "sub", "aud"].map { claims[$0]?.text } == ["c", "c", "https://login.test/t/oauth2/v2.0/token"])
        #expect(claims.lifetime == 600 && claims["jti"] != nil)
        try kms.folder.write(text, to: "client.pem", mode: 0o644)
        expectText(kms.mistake(application + "client_certificate = 'client.pem'"), has: "chmod 600")
    }

    @Test func aFederatedTokenMustBeAJWT() throws {
        let variables = ["AZURE_FEDERATED_TOKEN_FILE": try kms.folder.write("a.b.c\n", to: "token", mode: 0o644)]
        let backend = try kms.backend(application, variables)
        try kms.folder.write("d.e.f", to: "token")
        try kms.expect("$grant&$assertion=d.e.f -> $issued") { try backend.logIn() }
        try kms.folder.write("password", to: "token")
        expectText(kms.mistake(application, variables), has: "only a JWT")
    }

    @Test func aManagedIdentityAsksOnlyItsService() throws {
        let machine = try kms.backend(
            Transcript.azureSlot + "client_id = 'c'", ["AZURE_POD_IDENTITY_AUTHORITY_HOST": "https://identity.test"])
        try kms.expect(
            """
            GET https://identity.test/metadata/identity/oauth2/token?api-version=2018-02-01&resource=$vault&client_id=c
                [Metadata: true] -> $issued
            """
        ) { try machine.logIn() }
        #expect([404, 410, 400].map { kms.tokenService?.statusOf?(answer($0)) } == [503, 503, 400])
        let variables = [
            "IDENTITY_ENDPOINT": "https://identity.test/token", "IDENTITY_HEADER": "canary-header",
            "AZURE_CLIENT_SECRET": "ignored",
        ]
        let app = try kms.backend(Transcript.azureSlot + "managed_identity = true", variables)
        kms.expect(
            """
            GET https://identity.test/token?api-version=2019-08-01&resource=$vault
                [Metadata: true; X-IDENTITY-HEADER: canary-header] -> 400 bad canary-header
            """, fails: .unauthenticated, "Assign a managed identity"
        ) { try app.logIn() }
        let off = try kms.slot(
            Transcript.azureSlot + "managed_identity = false", variables.filter { $0.key.hasPrefix("ID") })
        #expect(off.credential == nil)
    }

    @Test(arguments: [
        ("a.vault.azure.net", "https://login.microsoftonline.com"),
        ("a.vault.azure.cn", "https://login.chinacloudapi.cn"),
        ("a.vault.usgovcloudapi.net", "https://login.microsoftonline.us"),
    ])
    func theAuthorityFollowsTheCloud(vault: String, authority: String) throws {
        let variables = ["AZURE_TENANT_ID": "t", "AZURE_CLIENT_ID": "c", "AZURE_CLIENT_SECRET": "s"]
        _ = try kms.slot(Transcript.azureSlot + "tls_server_name = '\(vault)'", variables)
        #expect(kms.tokenService?.endpoints == [authority])
    }

    @Test func theAudienceFollowsTheVault() throws {
        let backend = try kms.backend(application + "client_secret = 's'\ntls_server_name = 'a.managedhsm.azure.net'")
        kms.names["vault"] = "https%3A%2F%2Fmanagedhsm.azure.net"
        try kms.expect("$grant&client_secret=s -> $issued") { try backend.logIn() }
    }

    @Test func settingsThatWouldExposeASecretAreRefused() throws {
        let secret = "client_secret = 'canary'"
        expectText(kms.mistake(application.replacing("'t'", with: "'t/x'") + secret), has: "tenant's ID")
        expectText(kms.mistake(application.replacing("login.test", with: "http://127.0.0.1") + secret), has: "https://")
        expectText(kms.mistake("backend = 'azure'\napi_endpoint = 'https://vault.test/keys'"), has: "without a path")
        try kms.folder.write("canary", to: "secret", mode: 0o644)
        expectText(kms.mistake(application + "client_secret = 'file:$folder/secret'"), has: "chmod 600")
        let exposed = try kms.folder.write(application + secret, mode: 0o644)
        let error = #expect(throws: ConfigurationError.self) {
            try Configuration.load(in: TestContext.get()) { $0 == "KMS_PKCS11_CONF" ? exposed : nil }
        }
        expectText(error?.description, has: "every user of this machine can read the secret")
    }
}
