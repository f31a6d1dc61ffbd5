// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

/// What all token endpoints have in common, shown with Azure's.
struct AccessTokenTests {
    private let kms: Transcript
    private let backend: any Backend
    private let settings =
        Transcript.azureSlot + "tenant_id = 't'\nclient_id = 'c'\nauthority_host = 'login.test'\n"
        + "client_secret = 'canary-secret'\n"

    init() throws {
        kms = try Transcript()
        kms.headers = "Accept: application/json; Content-Type: application/x-www-form-urlencoded"
        kms.names["grant"] =
            "POST https://login.test/t/oauth2/v2.0/token grant_type=*&client_id=c&scope=*&client_secret=*"
        backend = try kms.backend(settings)
    }

    @Test func onlyARefusalOfTheCredentialIsNoOutage() {
        let cases: [(String, BackendError.Kind, String)] = [
            (
                #"400 {"error":"invalid_client","error_description":"expired"}"#, .unauthenticated,
                "invalid_client: expired"
            ),
            ("401 bad canary-secret", .unauthenticated, "not shown"), ("408", .unavailable, "408"),
            ("429", .unavailable, "429"), ("503", .unavailable, "503"), ("302", .unavailable, "302"),
            ("down", .unavailable, "can reach the token endpoint"), ("200 {}", .unavailable, "no access token"),
            (#"200 {"access_token":"canary\r\nX: y"}"#, .unavailable, "no access token"),
        ]
        for (response, kind, words) in cases {
            kms.expect("$grant -> " + response, fails: kind, words) { try backend.logIn() }
        }
    }

    @Test(arguments: [
        #""expires_in":100000"#, #""expires_in":"100000""#, #""expires_on":"$end""#, #""expireTime":"$time""#,
    ])
    func aTokenIsReplacedBeforeItExpires(field: String) throws {
        let end = Timestamp(seconds: Timestamp.now.seconds + 100_000)
        kms.names.merge(["end": "\(end.seconds)", "time": end.rfc3339]) { $1 }
        func read(_ token: String) -> String {
            "GET /keys/web?api-version=7.4 [Authorization: Bearer \(token)] -> 404 {}"
        }
        try kms.expect(#"$grant -> 200 {"access_token":"one",\#(field)}"#) { try backend.logIn() }
        let scripts = [
            read("one"), "$grant -> 503\n" + read("one"), #"$grant -> 200 {"access_token":"two"}"# + "\n" + read("two"),
        ]
        for script in scripts {
            kms.clock.advance(seconds: 32_000)
            try kms.expect(script) { try backend.objects(named: "web") }
        }
    }

    @Test func aPINIsCheckedAtTheKMSAlone() throws {
        let check = "GET /keys/kms-pkcs11-login-check?api-version=7.4 [Authorization: Bearer canary-token] -> "
        let logIn = { try backend.logIn("canary-token") }
        kms.expect(check + "401 bad canary-token", fails: .unauthenticated, "Get a new one", logIn)
        kms.expect(check + "503", fails: .unavailable, "503", logIn)
        kms.expect("", fails: .unauthenticated, "not an access token") { try backend.logIn("two words") }
        try kms.expect(check + "403 {}", logIn)
        expectText(backend.loginReport?.warning?.detail, has: "cannot renew")
    }

    @Test func aTokenEndpointSharesOnlyCAsVersionAndProxyWithTheKMS() throws {
        try kms.folder.write(TestIdentity.certificate, to: "cert.pem")
        try kms.folder.write(TestIdentity.privateKey, to: "key.pem")
        let slot = try kms.slot(
            settings + """
                ca_certs_file = 'cert.pem'
                cert_file = 'cert.pem'
                key_file = 'key.pem'
                tls_server_name = 'other.test'
                min_tls_version = '1.3'
                proxy = 'http://proxy.test:3128'
                pinned_public_keys = ['\(base64(filler(32)))']
                """)
        let options = try #require(kms.tokenService)
        let tls = options.tls
        #expect(tls.authorities == slot.tls.authorities && !tls.addsSystemAuthorities && tls.minimumVersion == .tls13)
        #expect(tls.clientKey == nil && tls.serverName == nil && tls.pins.isEmpty)
        #expect(options.proxy?.address == slot.proxy.address && !options.allowsLoopbackHTTP)
    }

    /// It only reads the configuration.
    @Test(arguments: [
        ("127.0.0.1", true, true), ("169.254.0.9", true, true), ("10.0.0.1", false, true), ("172.31.0.1", false, true),
        ("172.32.0.1", false, false), ("169.254.0.other", false, false), ("169.254.0.9.test", false, false),
    ])
    func plainHTTPStaysOnTheMachine(host: String, forMetadata: Bool, forAppService: Bool) {
        for (variable, isAllowed) in [
            ("AZURE_POD_IDENTITY_AUTHORITY_HOST", forMetadata), ("IDENTITY_ENDPOINT", forAppService),
        ] {
            let mistake = kms.mistake(Transcript.azureSlot, [variable: "http://\(host)/", "IDENTITY_HEADER": "h"])
            expectText(mistake, has: isAllowed ? "no error" : "has an invalid URL")
        }
    }
}
