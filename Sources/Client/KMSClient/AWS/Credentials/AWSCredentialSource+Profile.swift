internal import KMSSupport

// The credentials and roles that a profile describes, in botocore's order.
extension AWSCredentialSource {
    /// - Parameters:
    ///   - readsVariables: the web identity variables override the profile's settings.
    ///   - users: the profiles whose roles are assumed with this profile's credentials. The first is the slot's.
    static func ofProfile(
        _ profile: AWSProfile, _ scope: ConfigurationScope, _ service: AWSTokenService, readsVariables: Bool = false,
        for users: [AWSProfile] = []
    ) throws(ConfigurationError) -> AWSCredentialSource? {
        for key in ["role_arn", "web_identity_token_file", "aws_access_key_id"] {
            guard let setting = profile.setting(key), setting.value.isEmpty else { continue }
            throw ConfigurationError("\(setting.origin): \(key) is empty; give it a value, or remove it")
        }
        // In a source profile, access keys take precedence over a role.
        let hasKeys = profile.setting("aws_access_key_id") != nil || profile.setting("aws_secret_access_key") != nil
        if let role = profile["role_arn"], profile["web_identity_token_file"] == nil, users.isEmpty || !hasKeys {
            return try assumed(role, profile, scope, service, users)
        }
        if let source = try ofWebIdentity(profile, readsVariables ? scope : ConfigurationScope(), service) {
            return source
        }
        try refuse(["sso_account_id", "sso_role_name"], in: profile)
        let part = profile.parts.first { $0["aws_access_key_id"] != nil }
        if part == nil || part?.path != profile.credentials {
            try refuse(["login_session", "credential_process"], in: profile)
        }
        guard let part, let id = part["aws_access_key_id"] else {
            try refuse(["sso_session", "sso_start_url"], in: profile)
            return nil
        }
        let origin = "profile \"\(profile.name)\" in \(part.path)"
        guard let secret = part["aws_secret_access_key"] else {
            throw ConfigurationError(
                "\(origin): aws_access_key_id without aws_secret_access_key" + profile.files.hint(for: profile.name))
        }
        let token = part["aws_security_token"] ?? part["aws_session_token"]
        return .fixed(try key(id, secret, token, origin), origin: origin)
    }

    /// Throws if the profile has one of these settings, which need another program or a person.
    private static func refuse(_ keys: [String], in profile: AWSProfile) throws(ConfigurationError) {
        guard let key = keys.first(where: { profile[$0] != nil }) else { return }
        let forServers =
            key == "credential_process"
            ? " With IAM Roles Anywhere, run aws_signing_helper serve, set AWS_EC2_METADATA_SERVICE_ENDPOINT to its"
                + " address, and remove credential_process." : ""
        throw ConfigurationError(
            "\(profile.origin): the module cannot use \(key). For a single command, run eval \"$(aws configure"
                + " export-credentials --profile \(profile.name) --format env)\". Exported credentials expire and are"
                + " not renewed, so a server needs a role or access keys." + forServers)
    }

    private static func assumed(
        _ role: String, _ profile: AWSProfile, _ scope: ConfigurationScope, _ service: AWSTokenService,
        _ users: [AWSProfile]
    ) throws(ConfigurationError) -> AWSCredentialSource {
        let origin = profile.origin
        try refuse(["mfa_serial"], in: profile)
        var terms = AWSAssumedRole.Terms(role: role, origin: profile.setting("role_arn")?.origin ?? origin)
        if let session = profile["role_session_name"] { terms.session = session }
        terms.externalID = profile["external_id"]
        terms.seconds = profile["duration_seconds"]
        let base: AWSCredentialSource?
        switch (profile["source_profile"], profile["credential_source"]) {
        case (let name?, nil):
            guard !users.contains(where: { $0.name == name }) else {
                throw ConfigurationError(
                    "\(origin): no credentials to assume the role with, because source_profile forms a loop")
            }
            let source = try profile.files.profile(name) { ConfigurationError("\(origin): source_profile: \($0)") }
            base = try ofProfile(source, scope, service, for: users + [profile])
        case (nil, "Environment"?): base = try ofVariables(scope)
        case (nil, "EcsContainer"?): base = try ofContainer(scope)
        case (nil, "Ec2InstanceMetadata"?): base = try ofInstance(users.first ?? profile, scope)
        default:
            throw ConfigurationError(
                "\(origin): role_arn needs either source_profile, or credential_source with Environment, EcsContainer or"
                    + " Ec2InstanceMetadata")
        }
        guard let base else {
            throw ConfigurationError(
                "\(origin): no credentials to assume the role with; correct source_profile or credential_source"
                    + (profile["source_profile"].map(profile.files.hint) ?? "")
            )
        }
        return .temporary(try AWSAssumedRole(terms, .credentials(base), at: service.checked()))
    }

    /// A role for a token file. EKS sets the variables for a service account with a role.
    private static func ofWebIdentity(
        _ profile: AWSProfile, _ scope: ConfigurationScope, _ service: AWSTokenService
    ) throws(ConfigurationError) -> AWSCredentialSource? {
        guard let file = profile.option("web_identity_token_file", scope) else { return nil }
        guard let role = profile.option("role_arn", scope) else {
            throw ConfigurationError(
                "\(file.origin): a token file is set, but AWS_ROLE_ARN is not; set it, or role_arn in the profile")
        }
        var terms = AWSAssumedRole.Terms(role: role.value, origin: role.origin)
        if let session = profile.option("role_session_name", scope) { terms.session = session.value }
        if role.origin != "AWS_ROLE_ARN" { terms.seconds = profile["duration_seconds"] }
        let proof = try AWSAssumedRole.Proof.webIdentity(.awsToken(at: file.value, file.origin), path: file.value)
        return .temporary(try AWSAssumedRole(terms, proof, at: service.checked()))
    }

    /// Throws if botocore would use access keys from the file of an older tool.
    static func refuseLegacyFiles(_ scope: ConfigurationScope) throws(ConfigurationError) {
        let reason = "botocore reads access keys from this file, but the module does not; move them to a profile, or"
        guard scope.environment("AWS_CREDENTIAL_FILE") == nil else {
            throw ConfigurationError("AWS_CREDENTIAL_FILE: \(reason) unset the variable")
        }
        let usual = ["/etc/boto.cfg", scope.environment("HOME").map { $0 + "/.boto" }].compactMap(\.self)
        for path in scope.environment("BOTO_CONFIG").map({ [$0] }) ?? usual {
            let file = try? AWSSharedFile(path: path, isNamed: false)
            guard file?["Credentials"]?.settings["aws_access_key_id"] != nil else { continue }
            throw ConfigurationError("\(path): \(reason) set BOTO_CONFIG=/dev/null")
        }
    }
}
