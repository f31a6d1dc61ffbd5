internal import KMSBackend
internal import KMSSupport
internal import KMSTransport

/// AWS KMS, and what speaks its API.
enum AWS: BackendKind {
    static var name: String { "aws" }

    static var settings: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey(
                "region", .text(region), standard: "the profile's region",
                effective: { "\"\($0[AWSSettings.self].region)\"" }),
            ConfigurationKey(
                "profile", .text { slot, name, _ in slot[AWSSettings.self].profile = name }, standard: "\"default\""),
            ConfigurationKey(
                "sts_endpoint", .text { _, _, _ in }, standard: "the regional endpoint",
                effective: { "\"\($0[AWSSettings.self].stsEndpoint)\"" }),
            ConfigurationKey(
                "deletion_days", .number(7...30) { slot, days, _ in slot[AWSSettings.self].deletionDays = days },
                standard: "30", unit: "days"),
            ConfigurationKey(
                "read_tags", .flag { slot, isOn, _ in slot[AWSSettings.self].readsTags = isOn },
                standard: "true for listed keys"),
            ConfigurationKey("key_group", .text(keyGroup), standard: "none"),
        ]
    }

    /// As AWS's own tools have them: what the configuration says holds, and a variable stands in where it says nothing.
    static var variables: [BackendVariable] {
        [
            BackendVariable("region", "AWS_REGION"),
            BackendVariable("region", "AWS_DEFAULT_REGION"),
            BackendVariable("profile", "AWS_PROFILE"),
            BackendVariable("profile", "AWS_DEFAULT_PROFILE"),
            BackendVariable("api_endpoint", "AWS_ENDPOINT_URL_KMS"),
            BackendVariable("api_endpoint", "AWS_ENDPOINT_URL"),
            BackendVariable("sts_endpoint", "AWS_ENDPOINT_URL_STS"),
            BackendVariable("sts_endpoint", "AWS_ENDPOINT_URL"),
        ]
    }

    private static func region(
        _ slot: inout Configuration.Slot, _ name: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard AWSRegion.isName(name) else { throw entry.error("it must be the name of a region, such as eu-central-1") }
        slot[AWSSettings.self].region = name
    }

    private static func keyGroup(
        _ slot: inout Configuration.Slot, _ name: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        guard AWSTags.isValue(name) else { throw entry.error("it must have 1 to 256 letters, digits and -_.=") }
        slot[AWSSettings.self].keyGroup = name
    }

    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) {
        let named = entries["profile"]
        var settings = slot[AWSSettings.self]
        let profile = try AWS.profile(settings.profile ?? "default", named, scope)
        if settings.region.isEmpty { settings.region = try region(of: profile, slot, entries["backend"]) }
        let endpoints = try AWSEndpoints(region: settings.region, profile, scope)
        if entries["endpoints"] == nil {
            let endpoint = try endpoints.endpoint(of: "kms", entries["api_endpoint"])
            if endpoint.isOfRegion, let mistake = AWSRegion.mistake(in: settings.region) {
                throw entries["region"]?.error(mistake)
                    ?? ConfigurationError("\(profile.setting("region")?.origin ?? "region"): \(mistake)")
            }
            let kms = try endpoint.url(allowsLoopbackHTTP: false)
            slot.endpoints = [kms]
            slot.defaultEndpoint = kms
        }
        let sts = try endpoints.endpoint(of: "sts", entries["sts_endpoint"])
        settings.stsEndpoint = (try? sts.url(allowsLoopbackHTTP: true)) ?? "(invalid)"
        if scope.hasCredentials, slot.apiKey == nil {
            settings.source = try AWSCredentialSource.find(
                profile, isNamed: named.map { !$0.isVariable } ?? false, scope,
                AWSTokenService(slot, region: settings.region, endpoint: sts))
            slot.needsNoKey = settings.source != nil
            let mistakes = profile.files.mistakes(of: profile.name)
            if settings.source == nil {
                settings.missingCredential = profile.missingCredential(namedBy: named, scope)
                settings.warnings = mistakes.map { "\($0); profile \"\(profile.name)\" has no credentials" }
            } else if case .temporary(let role)? = settings.source, role is AWSRole {
                settings.warnings = mistakes.map {
                    "\($0); profile \"\(profile.name)\" has no credentials, so \(role.origin) is used"
                }
            }
        }
        slot[AWSSettings.self] = settings
        // AWS KMS holds none.
        slot.hasLocalSessionKeys = true
    }

    /// - Parameter entry: where the name comes from.
    private static func profile(
        _ name: String, _ entry: ConfigurationEntry?, _ scope: ConfigurationScope
    ) throws(ConfigurationError) -> AWSProfile {
        // botocore prefers AWS_DEFAULT_PROFILE, and most SDKs ignore it.
        if let entry, entry.origin == "AWS_PROFILE", let other = scope.environment("AWS_DEFAULT_PROFILE"), other != name
        {
            throw entry.error("it is \"\(name)\", but AWS_DEFAULT_PROFILE is \"\(other)\"; unset one of them")
        }
        return try AWSProfiles(scope).profile(name) { entry?.error($0) ?? ConfigurationError($0) }
    }

    /// The region of a slot that does not set one.
    private static func region(
        of profile: AWSProfile, _ slot: Configuration.Slot, _ backend: ConfigurationEntry?
    ) throws(ConfigurationError) -> String {
        if let setting = profile.setting("region"), !setting.value.isEmpty {
            guard AWSRegion.isName(setting.value) else {
                throw ConfigurationError(
                    "\(setting.origin): region is \"\(setting.value.prefix(60))\"; write only its name, such as"
                        + " eu-central-1, without quotation marks or a comment")
            }
            return setting.value
        }
        guard let region = slot.endpoints.compactMap(AWSRegion.ofEndpoint).first, AWSRegion.isName(region) else {
            let reason =
                "the backend \"aws\" needs a region; set region, or AWS_REGION" + profile.files.hint(for: profile.name)
            throw backend?.error(reason) ?? ConfigurationError(reason)
        }
        return region
    }

    /// The settings identify the backend's own source. Its access key differs between processes.
    static func principal(of credential: Secret) -> String? { credential.isEmpty ? "" : nil }

    static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend {
        AWSKMS(transport: transport, settings: slot[AWSSettings.self], keys: slot.keys)
    }

    static var statusOf: (@Sendable (HTTPResponse) -> Int)? { { AWSFailure.status(of: $0) } }

    static var remedies: Remedies {
        Remedies(
            noCredential:
                "Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, select a profile, or give the machine a role.",
            wrongCredential:
                "Check the credentials and the region; `aws sts get-caller-identity` shows their identity.",
            listing: "Check that the policy allows kms:ListKeys and kms:ListAliases.",
            noKey: "Check the region, and that the policy allows kms:DescribeKey and kms:GetPublicKey for a key.",
            unseenKey:
                "Check the alias (kmsctl key list), the region, and that the policy allows kms:DescribeKey on the key.",
            namedKey:
                "Check region and the name in the keys setting (see aws kms list-aliases), and that the policy"
                + " allows kms:DescribeKey for the key.",
            signing: "Check that the IAM policy and the key policy allow kms:Sign.",
            notForSigning: "Use a key with the key usage SIGN_VERIFY.",
            export: "AWS KMS does not export private keys; agents need a key in another KMS.",
            hiding: "Leave it out of the role's policy.", offersRotation: false)
    }

    static func origin(of response: HTTPResponse) -> HTTPResponse.Origin {
        AWSFailure(response) == nil ? .otherServer : .kms
    }

    static var healthRequest: HTTPRequest {
        var request = HTTPRequest(.get, "/")
        request.expectsJSON = false
        return request
    }
}

package struct AWSSettings: BackendSettings {
    var region = ""
    /// nil: AWS's default.
    var profile: String?
    /// As `kmsctl config check` shows it.
    var stsEndpoint = ""
    /// How long AWS waits before it deletes a key.
    var deletionDays = 30
    /// Whether the tags of keys are read; nil: only for keys that are not named by `keys` or by an ARN.
    var readsTags: Bool?
    /// The tag of new keys, by which a policy selects them.
    var keyGroup: String?
    /// What logs in without a PIN; nil: nothing was found.
    var source: AWSCredentialSource?
    package var missingCredential: (cause: String, remedy: String)?
    package var warnings: [String] = []

    package var tokenFile: String? { if case .temporary(let role)? = source { role.tokenFile?.path } else { nil } }
    package var keyLocation: String? { "region \(region)" }
    package var grantDelaySeconds: Int { keyGroup == nil ? 0 : 300 }

    package init() {}

    package init(region: String) { self.region = region }
}
