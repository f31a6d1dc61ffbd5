// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct AWSCredentialTests {
    private let kms: Transcript
    private let container = ["AWS_CONTAINER_CREDENTIALS_FULL_URI": "https://role.test/get"]

    init() throws {
        kms = try Transcript()
        kms.names = [
            "login": #"{"KeyId":"alias/kms-pkcs11-login-check"} -> $none"#,
            "none": #"400 {"__type":"NotFoundException"}"#,
            "role": "Version=2011-06-15&RoleArn=arn%3Arole&RoleSessionName", "fetch": "GET https://role.test/get [-]",
            "find": #"{"KeyId":"alias/web"}"#,
        ]
    }

    private func backend(_ variables: [String: String], _ settings: String = "") throws -> any Backend {
        let isolation = ["AWS_EC2_METADATA_DISABLED": "true", "BOTO_CONFIG": "/dev/null", "HOME": kms.folder.path]
        return try kms.backend(Transcript.awsSlot + settings, isolation.merging(variables) { $1 })
    }

    /// The start of a request that the temporary key with this ID signs.
    private func describe(as id: String) -> String {
        "\nPOST DescribeKey [Content-Type: application/x-amz-json-1.1; Signer: aws:amz:eu-central-1:kms \(id) secret;"
            + " X-Amz-Security-Token: token] "
    }

    private func issued(_ id: String, seconds: Int64 = 100_000) -> String {
        let end = Timestamp(seconds: Timestamp.now.seconds + seconds).rfc3339
        return #"200 {"AccessKeyId":"\#(id)","SecretAccessKey":"secret","Token":"token","Expiration":"\#(end)"}"#
    }

    private func assumed(_ action: String) -> String {
        """
        200 <\(action)Response><\(action)Result><Credentials><AccessKeyId>ROLE</AccessKeyId>
            <SecretAccessKey>secret</SecretAccessKey><SessionToken>token</SessionToken>
            <Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></\(action)Result></\(action)Response>
        """
    }

    @Test func thePINComesBeforeANamedProfileAndThatBeforeTheVariables() throws {
        let profile = "[p]\naws_access_key_id = FILE\naws_secret_access_key = secret\naws_session_token = token"
        let variables = [
            "AWS_ACCESS_KEY_ID": "ENV", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": "token",
            "AWS_PROFILE": "p",
            "AWS_SHARED_CREDENTIALS_FILE": try kms.folder.write(profile, to: "credentials"),
        ]
        for (settings, pin, id) in [("", "PIN:secret:token", "PIN"), ("profile = 'p'", "", "FILE"), ("", "", "ENV")] {
            let backend = try backend(variables.merging(container) { $1 }, settings)
            try kms.expect(describe(as: id) + "$login") { try backend.logIn(pin) }
            expectText(backend.loginReport?.warning?.detail, has: "\(id) expires")
        }
    }

    @Test func aLoginFailsForAWrongKeyAndInAnOutage() throws {
        let backend = try backend([:])
        let request = describe(as: "PIN") + #"{"KeyId":"*"} -> "#
        let logIn = { try backend.logIn("PIN:secret:token") }
        kms.expect(
            request + #"400 {"__type":"InvalidSignatureException"}"#, fails: .unauthenticated, "does not match", logIn)
        kms.expect(request + "503", fails: .unavailable, "503", logIn)
        kms.expect("", fails: .unauthenticated, "not logged in") { try backend.objects(named: "web") }
    }

    @Test func anInstanceUsesASessionTokenAndNoProxy() throws {
        let backend = try backend([
            "AWS_EC2_METADATA_DISABLED": "false", "AWS_EC2_METADATA_SERVICE_ENDPOINT": "https://role.test",
            "HTTPS_PROXY": "http://proxy.test:3128",
        ])
        kms.headers = "X-aws-ec2-metadata-token: session"
        try kms.expect(
            """
            PUT https://role.test/latest/api/token [X-aws-ec2-metadata-token-ttl-seconds: 21600] -> 200 session
            GET https://role.test/latest/meta-data/iam/security-credentials/ -> 200 web
            GET https://role.test/latest/meta-data/iam/security-credentials/web -> \(issued("ROLE"))
            \(describe(as: "ROLE"))$login
            """
        ) { try backend.logIn() }
        #expect(kms.tokenService?.proxy.map { $0.address == nil } == true && backend.loginReport?.warning == nil)
    }

    @Test func aContainerSendsItsCurrentTokenAndAnOutageIsNoRefusal() throws {
        let file = try kms.folder.write("old", to: "token")
        let backend = try backend(container.merging(["AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": file]) { $1 })
        try kms.folder.write("canary\n", to: "token")
        let cases: [(String, BackendError.Kind, String)] = [
            ("401", .unauthenticated, "token file"), ("429", .unavailable, "429"),
            ("503", .unavailable, "server error"),
            ("down", .unavailable, "cannot be fetched"), (#"200 {"Code":"Failed"}"#, .unauthenticated, "Failed"),
        ]
        for (response, kind, words) in cases {
            kms.expect("GET https://role.test/get [Authorization: canary] -> " + response, fails: kind, words) {
                try backend.logIn()
            }
        }
    }

    @Test func aRolesKeyIsReplacedWhenItExpiresOrIsRefused() throws {
        let backend = try backend(container)
        let find = { try backend.objects(named: "web") }
        let expired = #"$find -> 400 {"__type":"ExpiredTokenException"}"#
        try kms.expect("$fetch -> " + issued("A", seconds: -1) + describe(as: "A") + "$login") { try backend.logIn() }
        kms.expect("$fetch -> 503", fails: .unavailable, "server error", find)
        try kms.expect("$fetch -> " + issued("B") + describe(as: "B") + "$find -> $none", find)
        let replacement = "\n$fetch -> " + issued("C") + describe(as: "C")
        kms.expect(describe(as: "B") + expired + replacement + expired, fails: .unauthenticated, "expired", find)
    }

    @Test func aFailedEarlyRenewalKeepsTheKey() throws {
        let backend = try backend(container)
        try kms.expect("$fetch -> " + issued("A", seconds: 79) + describe(as: "A") + "$login") { try backend.logIn() }
        try kms.expect("GET / [-] -> 404\n$fetch -> 503") { try backend.keepReady(deadline: soon) }
        expectText(backend.loginReport?.credential, has: "access key A")
    }

    @Test func aWebIdentitySendsItsCurrentTokenOnlyToSTS() throws {
        let backend = try backend([
            "AWS_ROLE_ARN": "arn:role", "AWS_WEB_IDENTITY_TOKEN_FILE": try kms.folder.write("old", to: "token"),
        ])
        try kms.folder.write("canary-token", to: "token")
        kms.headers = "Accept: text/xml; Content-Type: application/x-www-form-urlencoded"
        let request =
            "POST https://sts.test/ $role=kms-pkcs11&Action=AssumeRoleWithWebIdentity&WebIdentityToken=canary-token -> "
        func error(_ code: String) -> String {
            "<ErrorResponse><Error><Code>\(code)</Code><Message>bad canary-token</Message></Error></ErrorResponse>"
        }
        let logIn = { try backend.logIn() }
        kms.expect(request + "403 " + error("AccessDenied"), fails: .unauthenticated, "AccessDenied (not shown", logIn)
        kms.expect(request + "503 " + error("Internal"), fails: .unavailable, "Internal", logIn)
        kms.expect(request + "403 <html>", fails: .unavailable, "does not respond like STS", logIn)
        try kms.expect(request + assumed("AssumeRoleWithWebIdentity") + describe(as: "ROLE") + "$login", logIn)
        let codes = ["Throttling", "IDPCommunicationError", "AccessDenied"]
        #expect(codes.map { kms.tokenService?.statusOf?(answer(400, error($0))) } == [429, 503, 400])
    }

    @Test func aProfilesRoleIsAssumedWithItsSourceAndTerms() throws {
        let profiles = """
            [default]
            role_arn = arn:role
            source_profile = base
            external_id = x
            role_session_name = s
            duration_seconds = 900
            [profile base]
            aws_access_key_id = BASE
            aws_secret_access_key = canary
            """
        let backend = try backend(["AWS_CONFIG_FILE": kms.folder.write(profiles, to: "config")])
        try kms.expect(
            """
            POST https://sts.test/ [Accept: text/xml; Content-Type: application/x-www-form-urlencoded; charset=utf-8; \
            Signer: aws:amz:eu-central-1:sts BASE canary] $role=s&DurationSeconds=900&Action=AssumeRole&ExternalId=x
                -> \(assumed("AssumeRole"))\(describe(as: "ROLE"))$login
            """
        ) { try backend.logIn() }
    }

    /// It only reads the configuration.
    @Test func endpointsFollowFIPSAndNeverUsePlainHTTP() throws {
        let variables = [
            "AWS_REGION": "us-east-1", "AWS_USE_FIPS_ENDPOINT": "true", "AWS_ROLE_ARN": "arn:role",
            "AWS_WEB_IDENTITY_TOKEN_FILE": try kms.folder.write("token", to: "token"), "HOME": kms.folder.path,
        ]
        #expect(try kms.slot("backend = 'aws'", variables).endpoints == ["https://kms-fips.us-east-1.amazonaws.com"])
        #expect(kms.tokenService?.endpoints == ["https://sts-fips.us-east-1.amazonaws.com"])
        expectText(kms.mistake("backend = 'aws'\nsts_endpoint = 'http://sts.test'", variables), has: "https://")
    }

    /// It only reads the configuration.
    @Test func anAmbiguousIdentityIsRefusedAndTheInstanceCanBeTurnedOff() throws {
        let base = ["AWS_EC2_METADATA_DISABLED": "true", "AWS_EC2_METADATA_SERVICE_ENDPOINT": "https://role.test"]
        let cases = [
            (["AWS_PROFILE": "default", "AWS_DEFAULT_PROFILE": "other"], "unset one of them"),
            (["AWS_CREDENTIAL_FILE": "old"], "botocore reads"), (["AWS_CONFIG_FILE": "~other/config"], "cannot expand"),
        ]
        for (variables, words) in cases {
            expectText(kms.mistake(Transcript.awsSlot, base.merging(variables) { $1 }), has: words)
        }
        #expect(try kms.slot(Transcript.awsSlot, base.merging(["BOTO_CONFIG": "/dev/null"]) { $1 }).credential == nil)
    }

    /// It only reads the configuration.
    @Test func aContainersRelativeAddressIsLinkLocal() throws {
        _ = try backend(["AWS_CONTAINER_CREDENTIALS_RELATIVE_URI": "/get"])
        #expect(kms.tokenService?.endpoints == ["http://169.254.170.2"])
    }

    @Test(arguments: [
        ("[default]\ncanary", "expected [section]"), ("canary = canary", "outside any section"),
        ("[default]\n[default]", "appears twice"), ("[default]\nrole_arn =", "is empty"),
        ("[default]\naws_access_key_id = canary", "without aws_secret_access_key"),
        ("[default]\nsso_session = canary", "cannot use sso_session"),
    ])
    func aMistakeInASharedFileIsRefusedAndNotQuoted(text: String, words: String) throws {
        let file = try kms.folder.write(text, to: "credentials")
        let error = #expect(throws: ConfigurationError.self) { try backend(["AWS_SHARED_CREDENTIALS_FILE": file]) }
        expectText(error?.description, has: words)
        #expect(error?.description.contains("canary") == false)
    }
}
