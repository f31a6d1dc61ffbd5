import Foundation
import KMSClient
import KMSSupport
import TestSupport
import Testing

/// What a slot of AWS KMS is told by file, variables and the files of AWS's own tools.
struct AWSConfigurationTests {
    private static let slot = "backend = \"aws\"\n"

    /// No test may look for a role of this machine.
    private func load(
        _ text: String = "", _ variables: [String: String] = [:], in folder: ConfigurationFolder
    ) throws -> Configuration.Slot {
        var all = ["AWS_EC2_METADATA_DISABLED": "true", "HOME": folder.path]
        all.merge(variables) { $1 }
        return try folder.load(AWSConfigurationTests.slot + text, all).slots[0]
    }

    @Test(
        "The endpoint follows from the region",
        arguments: [
            ("eu-central-1", "https://kms.eu-central-1.amazonaws.com"),
            ("us-gov-west-1", "https://kms.us-gov-west-1.amazonaws.com"),
            ("cn-north-1", "https://kms.cn-north-1.amazonaws.com.cn"),
            ("eusc-de-east-1", "https://kms.eusc-de-east-1.amazonaws.eu"),
            ("us-isob-east-1", "https://kms.us-isob-east-1.sc2s.sgov.gov"),
        ])
    func endpoint(region: String, address: String) throws {
        #expect(try load("region = \"\(region)\"", in: ConfigurationFolder()).endpoints == [address])
    }

    @Test(
        "A region needs its usual form only if the endpoint follows from it",
        arguments: [
            ("eu-central-1a", "is a zone, not a region; write eu-central-1"),
            ("us-west-2-lax-1a", "is a zone, not a region; write us-west-2"),
            ("eu-central1", "is not the name of a region; write eu-central-1"),
            ("eu--central-1", "is not the name of a region; write eu-central-1"),
            ("local", "is not the name of a region, such as"), ("-", "is not the name of a region, such as"),
        ])
    func regionForm(region: String, expected: String) throws {
        let folder = try ConfigurationFolder()
        try folder.write("[default]\nregion = \(region)", to: "config")
        let off = ["AWS_EC2_METADATA_DISABLED": "true"]
        let places = [
            ("region = \"\(region)\"\n", off, "kms-pkcs11.conf:2"),
            ("", off.merging(["AWS_REGION": region]) { $1 }, "AWS_REGION"),
            ("", off.merging(["AWS_CONFIG_FILE": folder.path + "/config"]) { $1 }, "config:2"),
        ]
        for (text, variables, origin) in places {
            let message = try folder.failure(AWSConfigurationTests.slot + text, variables)
            #expect(message.hasPrefix(origin) && message.contains(expected), "\(message)")
            for own in ["api_endpoint = \"https://127.0.0.1\"", "endpoints = [\"https://127.0.0.1\"]"] {
                #expect(try load(text + own, variables, in: folder).endpoints == ["https://127.0.0.1"])
            }
        }
    }

    @Test func theFileComesBeforeVariables() throws {
        let folder = try ConfigurationFolder()
        let variables = ["AWS_REGION": "us-east-1", "AWS_DEFAULT_REGION": "us-east-2"]
        #expect(try load("", variables, in: folder).endpoints == ["https://kms.us-east-1.amazonaws.com"])
        #expect(
            try load("region = \"eu-west-1\"", variables, in: folder).endpoints == [
                "https://kms.eu-west-1.amazonaws.com"
            ])
        let own = variables.merging(["AWS_ENDPOINT_URL": "https://a", "AWS_ENDPOINT_URL_KMS": "https://kms.test:1"]) {
            $1
        }
        #expect(try load("", own, in: folder).endpoints == ["https://kms.test:1"])
        #expect(try load("api_endpoint = \"https://b\"", own, in: folder).endpoints == ["https://b"])
    }

    @Test func withoutARegionNothingWorks() throws {
        let folder = try ConfigurationFolder()
        let message = try folder.failure(AWSConfigurationTests.slot, ["AWS_EC2_METADATA_DISABLED": "true"])
        #expect(message == "kms-pkcs11.conf:1: backend: the backend \"aws\" needs a region; set region, or AWS_REGION")
        let endpoint = "api_endpoint = \"https://vpce-1.kms.eu-west-3.vpce.amazonaws.com\""
        #expect(try load(endpoint, in: folder).endpoints.count == 1)
    }

    @Test func credentialsAreFound() throws {
        let folder = try ConfigurationFolder()
        let region = "region = \"eu-west-1\"\n"
        #expect(try load(region, in: folder).credential == nil)
        let variables = ["AWS_ACCESS_KEY_ID": "AKID", "AWS_SECRET_ACCESS_KEY": "secret"]
        #expect(try load(region, variables, in: folder).credential?.isEmpty == true)
        #expect(try load(region + "api_key = \"ID:SECRET\"", variables, in: folder).credential?.text == "ID:SECRET")
        let half = try folder.failure(AWSConfigurationTests.slot + region, ["AWS_ACCESS_KEY_ID": "AKID"])
        #expect(half.contains("AWS_SECRET_ACCESS_KEY is not"))
    }

    @Test func profiles() throws {
        let folder = try ConfigurationFolder()
        let credentials = """
            [default]
            aws_access_key_id = AKID
            aws_secret_access_key = canary
            # [web]
            [ops]
            aws_access_key_id=OPS
            aws_secret_access_key=canary==
            """
        let settings = """
            [default]
            region = eu-west-1
            [profile "ops"]
            region=eu-west-2
            s3 =
              region = nested
            [profile sso]
            region = eu-west-3
            sso_session = x
            """
        try FileManager.default.createDirectory(atPath: folder.path + "/.aws", withIntermediateDirectories: true)
        try folder.write(credentials, to: ".aws/credentials")
        try folder.write(settings, to: ".aws/config", mode: 0o644)
        let standard = try load(in: folder)
        #expect(standard.endpoints == ["https://kms.eu-west-1.amazonaws.com"] && standard.credential?.isEmpty == true)
        #expect(try load("profile = \"ops\"", in: folder).endpoints == ["https://kms.eu-west-2.amazonaws.com"])
        #expect(try load("", ["AWS_PROFILE": "ops"], in: folder).endpoints == ["https://kms.eu-west-2.amazonaws.com"])
        func failure(_ text: String) throws -> String {
            try folder.failure(
                AWSConfigurationTests.slot + text, ["AWS_EC2_METADATA_DISABLED": "true", "HOME": folder.path])
        }
        #expect(
            try failure("profile = \"none\"").contains(
                "there is no profile \"none\" in .aws/credentials and .aws/config"))
        #expect(try failure("profile = \"sso\"").contains("aws configure export-credentials --profile sso"))
        #expect(try failure("profile = \"sso\"").contains("a server needs a role"))
        try folder.write(credentials, to: ".aws/credentials", mode: 0o644)
        let exposed = try failure("")
        #expect(exposed.contains("chmod 600") && !exposed.contains("canary"))
    }

    /// STS gives out the roles when the program logs in; what is wrong with a profile is said before.
    @Test(
        "Roles of profiles",
        arguments: [
            ("source_profile = base", "no error"), ("credential_source = Environment", "no credentials to assume"),
            ("", "needs either source_profile, or credential_source"),
            ("source_profile = base\ncredential_source = Environment", "needs either source_profile"),
            ("source_profile = none", "there is no profile \"none\""),
            ("source_profile = web", "no credentials to assume"),
            ("source_profile = base\nmfa_serial = x", "cannot use mfa_serial"),
            ("web_identity_token_file = /none", "cannot use /none"),
        ])
    func roles(settings: String, expected: String) throws {
        let folder = try ConfigurationFolder()
        try FileManager.default.createDirectory(atPath: folder.path + "/.aws", withIntermediateDirectories: true)
        let keys = "[base]\naws_access_key_id = AKID\naws_secret_access_key = canary\n"
        try folder.write(keys, to: ".aws/credentials")
        let role = "[profile web]\nregion = eu-west-1\nrole_arn = arn:aws:iam::1:role/web\n"
        try folder.write(role + settings, to: ".aws/config")
        let message = try folder.failure(
            AWSConfigurationTests.slot + "profile = \"web\"",
            ["AWS_EC2_METADATA_DISABLED": "true", "HOME": folder.path])
        #expect(message.contains(expected), "\(message)")
    }

    @Test(
        "An invalid profile is refused with its line, and no secret",
        arguments: [
            ("aws_secret_access_key = canary", "config:1: this setting is outside any section"),
            ("[default]\ncanary", "config:2: expected [section], key = value"),
            ("[default]\n= canary", "config:2: expected [section], key = value"),
            ("[default\nregion = eu-west-1", "config:1: expected [section], key = value"),
            ("[default]\n\n[default]", "config:3: this section appears twice"),
            ("[default]\r\na = canary\r\nA: canary", "config:3: this key is already set at config:2"),
            ("[default]\na = 1\n  aws_secret_access_key = canary", "config:3: this line is indented"),
            ("[default]\naws_secret_access_key =\n  canary", "config:3: expected key = value"),
            ("[ default ]\nregion = eu-west-1", "config:1: AWS's tools ignore this section; write [default]"),
            ("[default]\n\0", "is not UTF-8 text"),
            ("[default]\nregion = eu-west-1 # Ireland", "config:2: region is \"eu-west-1 # Ireland\""),
            ("[default]\nregion = eu-west-1\naws_access_key_id =", "config:3: aws_access_key_id is empty"),
            ("[default]\nregion = eu-west-1\nuse_fips_endpoint = 1", "config:3: use_fips_endpoint must be true or"),
            ("[default]\nregion = eu-west-1\nservices = x", "config:3: the config file has no section [services x]"),
            ("[default]\nregion = eu-west-1\nendpoint_url = http://127.0.0.1", "config:3: http:// would send"),
            ("[default]\nregion = eu-west-1\ncredential_process = canary", "aws_signing_helper serve"),
            ("[default]\nregion = eu-west-1\ncredential_process = canary", "expire and are not renewed"),
        ])
    func invalidProfiles(text: String, expected: String) throws {
        let folder = try ConfigurationFolder()
        try folder.write(text, to: "config")
        let variables = ["AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": folder.path + "/config"]
        let message = try folder.failure(AWSConfigurationTests.slot, variables)
        #expect(message.contains(expected) && !message.contains("canary"), "\(message)")
    }

    @Test func aProfileNamesTheMetadataService() throws {
        let folder = try ConfigurationFolder()
        let variables = ["AWS_EC2_METADATA_DISABLED": "false", "AWS_CONFIG_FILE": folder.path + "/config"]
        let profile = "[default]\nregion = eu-west-1\nec2_metadata_service_endpoint = "
        try folder.write(profile + "http://127.0.0.1:9911/", to: "config")
        #expect(try load("", variables, in: folder).credential?.isEmpty == true)
        try folder.write(profile + "ftp://127.0.0.1", to: "config")
        #expect(try folder.failure(AWSConfigurationTests.slot, variables).hasPrefix("config:3: the scheme must be"))
    }

    @Test func webIdentity() throws {
        let folder = try ConfigurationFolder()
        try folder.write("token", to: "token")
        let region = "region = \"eu-west-1\""
        var variables = ["AWS_WEB_IDENTITY_TOKEN_FILE": folder.path + "/token"]
        #expect(try folder.failure(AWSConfigurationTests.slot + region, variables).contains("AWS_ROLE_ARN is not"))
        variables["AWS_ROLE_ARN"] = "arn:aws:iam::1:role/web"
        #expect(try load(region, variables, in: folder).credential?.isEmpty == true)
    }

    /// Plain http reaches this very machine and AWS's own addresses for credentials, and nothing else.
    @Test(
        "Where credentials of a role may come from",
        arguments: [
            ("http://127.0.0.1:80/x", true), ("http://localhost/x", true), ("https://example.com/x", true),
            ("http://169.254.170.23/v1/credentials", true), ("http://[fd00:ec2::23]/v1/credentials", true),
            ("http://169.254.170.3/x", false), ("http://169.254.169.254.example.com/x", false),
            ("http://10.0.0.1/x", false),
            ("http://0x7f000001/x", false), ("http://169.254.170.2@example.com/x", false), ("ftp://127.0.0.1/x", false),
        ])
    func addresses(address: String, isAllowed: Bool) throws {
        let folder = try ConfigurationFolder()
        let variables = ["AWS_CONTAINER_CREDENTIALS_FULL_URI": address, "AWS_EC2_METADATA_DISABLED": "true"]
        let message = try folder.failure(AWSConfigurationTests.slot + "region = \"eu-west-1\"", variables)
        #expect((message == "no error") == isAllowed, "\(message)")
    }

    /// Off EC2 nobody is asked for an instance's role, also where that is not switched off.
    @Test func noInstanceNoRole() throws {
        let isInstance = ["sys_vendor", "bios_vendor", "bios_version"].contains {
            (try? String(contentsOfFile: "/sys/class/dmi/id/" + $0, encoding: .utf8))?.lowercased().contains("amazon")
                == true
        }
        let folder = try ConfigurationFolder()
        let slot = try folder.load(AWSConfigurationTests.slot + "region = \"eu-west-1\"", ["HOME": folder.path]).slots[
            0]
        #expect((slot.credential != nil) == isInstance)
    }
}
