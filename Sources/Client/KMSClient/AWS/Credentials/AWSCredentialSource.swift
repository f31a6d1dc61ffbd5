internal import KMSSupport
internal import KMSTransport

/// Where the credentials come from when nobody gives any: found once, because NGINX's workers see neither the variables
/// nor root's files.
enum AWSCredentialSource: Sendable {
    /// - Parameter origin: for messages.
    case fixed(AWSAccessKey, origin: String)
    case temporary(any AWSTemporaryCredentials)

    /// The first source in botocore's order.
    ///
    /// - Parameter isNamed: the configuration file names the profile, which then takes precedence over the variables.
    /// - Returns: nil: there is none.
    static func find(
        _ profile: AWSProfile, isNamed: Bool, _ scope: ConfigurationScope, _ service: AWSTokenService
    ) throws(ConfigurationError) -> AWSCredentialSource? {
        if !isNamed, let source = try ofVariables(scope) { return source }
        if let source = try ofProfile(profile, scope, service, readsVariables: !isNamed) { return source }
        try refuseLegacyFiles(scope)
        if let source = try ofContainer(scope) { return source }
        return try ofInstance(profile, scope)
    }

    static func ofVariables(_ scope: ConfigurationScope) throws(ConfigurationError) -> AWSCredentialSource? {
        guard let id = scope.environment("AWS_ACCESS_KEY_ID") else { return nil }
        guard let secret = scope.environment("AWS_SECRET_ACCESS_KEY") else {
            throw ConfigurationError("AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not; set both")
        }
        let token = scope.environment("AWS_SECURITY_TOKEN") ?? scope.environment("AWS_SESSION_TOKEN")
        let end = scope.environment("AWS_CREDENTIAL_EXPIRATION").flatMap(AWSAccessKey.expiry)
        return .fixed(try key(id, secret, token, "AWS_ACCESS_KEY_ID", end: end), origin: "AWS_ACCESS_KEY_ID")
    }

    static func key(
        _ id: String, _ secret: String, _ token: String?, _ origin: String, end: Int64? = nil
    ) throws(ConfigurationError) -> AWSAccessKey {
        guard AWSAccessKey.isID(id) else {
            throw ConfigurationError(
                "\(origin): this is not an access key ID, which contains only letters and digits")
        }
        return AWSAccessKey(id: id, secret: Secret(secret), token: token.map { Secret($0) }, end: end)
    }

    // MARK: Roles

    static func ofContainer(_ scope: ConfigurationScope) throws(ConfigurationError) -> AWSCredentialSource? {
        if let path = scope.environment("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
            return try container(
                "http://" + AWSRole.addresses.container + path, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", scope)
        }
        let variable = "AWS_CONTAINER_CREDENTIALS_FULL_URI"
        return try scope.environment(variable).map { address throws(ConfigurationError) in
            try container(address, variable, scope)
        }
    }

    private static func container(
        _ address: String, _ variable: String, _ scope: ConfigurationScope
    ) throws(ConfigurationError) -> AWSCredentialSource {
        let (server, path) = split(address)
        try check(server, variable)
        var proof: CredentialFile<Secret>?
        let file = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"
        if let path = scope.environment(file) {
            proof = try .awsToken(at: path, file)
        } else if let token = scope.environment("AWS_CONTAINER_AUTHORIZATION_TOKEN").map({ Secret($0) }) {
            proof = CredentialFile(initial: token) { token }
        }
        return .temporary(AWSRole(.container(path: path, proof: proof), at: server, scope))
    }

    static func ofInstance(
        _ profile: AWSProfile, _ scope: ConfigurationScope
    ) throws(ConfigurationError) -> AWSCredentialSource? {
        guard scope.environment("AWS_EC2_METADATA_DISABLED")?.lowercased() != "true" else { return nil }
        if let address = profile.option("ec2_metadata_service_endpoint", scope) {
            let server = split(address.value).server
            try check(server, address.origin)
            return .temporary(AWSRole(.instance, at: server, scope))
        }
        guard isInstance else { return nil }
        let isIPv6 = profile.option("ec2_metadata_service_endpoint_mode", scope)?.value.lowercased() == "ipv6"
        let known = AWSRole.addresses
        return .temporary(
            AWSRole(.instance, at: isIPv6 ? "http://[\(known.instanceIPv6)]" : "http://\(known.instance)", scope))
    }

    /// Whether this is a machine of EC2, as its firmware says. Anywhere else nobody would answer.
    private static var isInstance: Bool {
        ["sys_vendor", "bios_vendor", "bios_version"].contains { name in
            guard let file = try? GivenFile(path: "/sys/class/dmi/id/" + name) else { return false }
            return file.bytes.offset(of: "amazon") != nil || file.bytes.offset(of: "Amazon") != nil
        }
    }

    /// `scheme://host:port` and the path.
    private static func split(_ address: String) -> (server: String, path: String) {
        let start = address.firstIndex(of: ":").map {
            address[$0...].hasPrefix("://") ? address.index($0, offsetBy: 3) : $0
        }
        guard let start, let slash = address[start...].firstIndex(of: "/") else { return (address, "/") }
        return (String(address[..<slash]), String(address[slash...]))
    }

    private static func check(_ server: String, _ variable: String) throws(ConfigurationError) {
        do throws(EndpointURL.Failure) {
            _ = try EndpointURL(server, allowsLoopbackHTTP: true, plainAddresses: AWSRole.plainAddresses)
        } catch {
            throw ConfigurationError(
                "\(variable): \(error.reason). http:// is also allowed for AWS's credential endpoints, such as"
                    + " \(AWSRole.addresses.container)")
        }
    }
}
