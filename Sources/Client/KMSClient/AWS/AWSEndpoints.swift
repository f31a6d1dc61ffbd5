internal import KMSConfiguration
internal import KMSTransport

/// Chooses the endpoints of KMS and STS as AWS's tools do.
///
/// Where botocore would use an endpoint or credentials that the module cannot, the module fails rather than use others.
struct AWSEndpoints {
    private let region: String
    private let profile: AWSProfile
    private let isFIPS: Bool
    private let isDualStack: Bool
    private let ignoresConfigured: Bool

    init(region: String, _ profile: AWSProfile, _ scope: ConfigurationScope) throws(ConfigurationError) {
        self.region = region
        self.profile = profile
        isFIPS = try profile.isOn("use_fips_endpoint", scope)
        isDualStack = try profile.isOn("use_dualstack_endpoint", scope)
        ignoresConfigured = try profile.isOn("ignore_configured_endpoint_urls", scope)
    }

    /// The first of: the slot's setting or its variables, the profile's services, the profile, the region.
    ///
    /// - Parameters:
    ///   - service: `kms` or `sts`.
    ///   - entry: the slot's setting for this service.
    func endpoint(of service: String, _ entry: ConfigurationEntry?) throws(ConfigurationError) -> AWSSharedFile.Setting
    {
        if let entry, case .text(let address) = entry.value {
            guard !ignoresConfigured || !entry.origin.hasPrefix("AWS_ENDPOINT_URL") else {
                throw entry.error(
                    "ignore_configured_endpoint_urls contradicts this variable; unset one, or set \(entry.key)")
            }
            return AWSSharedFile.Setting(value: address, origin: entry.origin)
        }
        if !ignoresConfigured {
            let configured = [try services()[service]?.nested["endpoint_url"], profile.setting("endpoint_url")]
            for case let setting? in configured where !setting.value.isEmpty { return setting }
        }
        let address = AWSRegion.endpoint(region, of: service, isFIPS: isFIPS, isDualStack: isDualStack)
        return AWSSharedFile.Setting(value: address, origin: "region")
    }

    private func services() throws(ConfigurationError) -> [String: AWSSharedFile.Setting] {
        guard let name = profile.setting("services") else { return [:] }
        guard let section = profile.files.config?.section("services", name.value) else {
            throw ConfigurationError("\(name.origin): the config file has no section [services \(name.value)]")
        }
        return section.settings
    }
}

extension AWSSharedFile.Setting {
    /// Whether this endpoint follows from the region's name.
    var isOfRegion: Bool { origin == "region" }

    /// The value as an endpoint.
    func url(allowsLoopbackHTTP: Bool) throws(ConfigurationError) -> String {
        do throws(EndpointURL.Failure) {
            return try EndpointURL(value, allowsLoopbackHTTP: allowsLoopbackHTTP).text
        } catch {
            throw ConfigurationError("\(origin): \(error.reason)")
        }
    }
}
