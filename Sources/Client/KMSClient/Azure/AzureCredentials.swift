// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// Finds a slot's credential, in the order of the SDKs' DefaultAzureCredential.
struct AzureCredentials {
    /// The audience of the tokens. It never comes from a server's challenge.
    let resource: String
    let slot: Configuration.Slot
    let entries: [String: ConfigurationEntry]
    let scope: ConfigurationScope

    static var defaultAuthority: String { "login.microsoftonline.com" }

    private var cloudAuthority: String {
        if resource.hasSuffix(".usgovcloudapi.net") { return "login.microsoftonline.us" }
        return resource.hasSuffix(".azure.cn") ? "login.chinacloudapi.cn" : Self.defaultAuthority
    }

    func find() throws(ConfigurationError) -> (any TokenSource)? {
        let isManaged = entries["managed_identity"]?.flag
        let entry = entries["client_secret"] ?? entries["client_certificate"] ?? entries["federated_token_file"]
        // The file takes precedence over variables.
        if let entry, isManaged != true || !entry.isVariable { return try application(entry) }
        return isManaged == false ? nil : try managedIdentity(isRequired: isManaged == true)
    }

    // MARK: Applications

    private func application(_ entry: ConfigurationEntry) throws(ConfigurationError) -> AzureApplication {
        guard let tenant = entries["tenant_id"], let client = entries["client_id"]?.text, !client.isEmpty else {
            throw entry.error("it needs tenant_id and client_id, or AZURE_TENANT_ID and AZURE_CLIENT_ID")
        }
        guard let id = tenant.text, id.first ?? "." != ".", PercentCoding.encode(id.utf8) == id else {
            throw tenant.error("it must be the tenant's ID or domain name")
        }
        var authority = entries["authority_host"]?.text ?? cloudAuthority
        if !authority.hasSuffix("/") { authority += "/" }
        let endpoint = try (entries["authority_host"] ?? entry).credential { () throws(CredentialError) in
            try TokenEndpoint("\(authority)\(id)/oauth2/v2.0/token", slot)
        }
        return AzureApplication(
            origin: "the application \(client), with \(entry.isVariable ? entry.origin : entry.key)", client: client,
            resource: resource, endpoint: endpoint, proof: try proof(entry),
            tokenFile: entry.key == "federated_token_file" ? entry.located(entry.text ?? "") : nil)
    }

    private typealias Proof = AzureApplication.Proof

    private func proof(_ entry: ConfigurationEntry) throws(ConfigurationError) -> CredentialFile<Proof> {
        let text = entry.text ?? ""
        switch entry.key {
        case "client_secret":
            let first = try clientSecret(entry)
            return CredentialFile(initial: .secret(first)) { () throws(CredentialError) in
                guard text.hasPrefix("file:") else { return .secret(first) }
                return .secret(try CredentialSource.password(text) { _ in nil })
            }
        case "client_certificate":
            let passwords = try certificatePasswords()
            let context = try scope.libraryContext()
            return try entry.credential { () throws(CredentialError) in
                try CredentialFile(path: entry.located(text)) { (content, isExposed) throws(CredentialError) in
                    guard !isExposed else { throw .worldReadable }
                    return try Self.certificate(content, passwords, context)
                }
            }
        default:
            // Kubernetes mounts the token world-readable.
            return try entry.credential { () throws(CredentialError) in
                try CredentialFile(path: entry.located(text)) { (content, _) throws(CredentialError) in
                    guard let jwt = try? SecretText.word(content), JWT.isJWT(jwt) else {
                        throw CredentialError("must contain only a JWT, HEADER.PAYLOAD.SIGNATURE")
                    }
                    return .assertion(jwt)
                }
            }
        }
    }

    /// The secret that the setting itself contains; nil if it names a file or variable.
    private func literal(_ entry: ConfigurationEntry) throws(ConfigurationError) -> Secret? {
        let text = entry.text ?? ""
        guard !CredentialSource.isReference(text) else { return nil }
        try entry.checkSecrecy(of: "the secret", instead: "write file:/path or env:NAME")
        return Secret(text)
    }

    private func clientSecret(_ entry: ConfigurationEntry) throws(ConfigurationError) -> Secret {
        if let secret = try literal(entry) { return secret }
        return try entry.credential { () throws(CredentialError) in
            try CredentialSource.password(entry.text ?? "", environment: scope.environment)
        }
    }

    /// The password as it was saved, and then its other readings. Trying one costs no login.
    private func certificatePasswords() throws(ConfigurationError) -> [Secret] {
        guard let entry = entries["client_certificate_password"] else { return [] }
        if let password = try literal(entry) { return [password] }
        let content = try entry.credential { () throws(CredentialError) in
            try CredentialSource.content(of: entry.text ?? "", environment: scope.environment)
        }
        var readings = SecretText.readings(of: content, bytes: content)
        if let word = try? SecretText.word(content), !readings.contains(word) { readings.append(word) }
        return readings
    }

    private static func certificate(
        _ content: Secret, _ passwords: [Secret], _ context: LibraryContext
    ) throws(CredentialError) -> Proof {
        let passphrases = passwords.map(Optional.some) + KeyFile.noPassphrase
        var file: KeyFile
        do throws(KeyFileError) {
            file = try KeyFile(content, in: context)
            if file.privateKeys.isEmpty { try file.tryUnlocking(passphrases, in: context) }
        } catch {
            throw CredentialError(error.reason)
        }
        if file.privateKeys.isEmpty, file.isLocked {
            if file.rejects(passphrases, in: context) {
                throw CredentialError("has another password; correct client_certificate_password")
            }
            throw CredentialError(
                "cannot be decrypted; check client_certificate_password. If that is right, the file has an old cipher,"
                    + " which needs OpenSSL's legacy.so")
        }
        guard let identity = try? file.identity(with: file.privateKeys, in: context), let leaf = identity.chain.first,
            let thumbprint = try? Digest.hash(leaf.der, .sha1, in: context)
        else { throw CredentialError("must contain a certificate and its private key") }
        return .certificate(try JWT.signingKey(identity.key, in: context), thumbprint: thumbprint)
    }

    // MARK: Managed identities

    private func managedIdentity(isRequired: Bool) throws(ConfigurationError) -> MetadataService? {
        let variable = scope.environment
        if let address = variable("IDENTITY_ENDPOINT") {
            let others = [("IMDS_ENDPOINT", "Azure Arc"), ("IDENTITY_SERVER_THUMBPRINT", "Service Fabric")]
            if let (name, platform) = others.first(where: { variable($0.0) != nil }) {
                throw ConfigurationError(
                    "\(name): the managed identity of \(platform) is not supported; use client_secret or client_certificate"
                )
            }
            guard let header = variable("IDENTITY_HEADER") else {
                throw ConfigurationError("IDENTITY_ENDPOINT is set, but IDENTITY_HEADER is not; set both")
            }
            return try service(
                address, "IDENTITY_ENDPOINT", version: "2019-08-01", headers: [("X-IDENTITY-HEADER", Secret(header))])
        }
        let name = "AZURE_POD_IDENTITY_AUTHORITY_HOST"
        guard
            isRequired || variable(name) != nil
                || MetadataService.firmware("chassis_asset_tag", startsWith: "7783-7084-3265-9085-8269-3286-77")
        else { return nil }
        let host = variable(name) ?? "http://169.254.169.254"
        let address = host + (host.hasSuffix("/") ? "" : "/") + "metadata/identity/oauth2/token"
        return try service(address, name, version: "2018-02-01")
    }

    private func service(
        _ address: String, _ variable: String, version: String, headers: [(String, Secret)] = []
    ) throws(ConfigurationError) -> MetadataService {
        var query = [("api-version", version), ("resource", resource)]
        if let client = entries["client_id"]?.text { query.append(("client_id", client)) }
        let endpoint = try ConfigurationEntry("", variable: variable, text: address).credential {
            () throws(CredentialError) in
            // The service responds with 404 or 410 while it is being updated.
            try TokenEndpoint(
                address + "?" + TokenService.form(query), slot, mayBeLocal: true,
                mayBePrivate: variable == "IDENTITY_ENDPOINT", transient: [404, 410])
        }
        return MetadataService(
            origin: "the managed identity", endpoint: endpoint, headers: headers + [("Metadata", Secret("true"))],
            remedy: "Assign a managed identity to this machine. For a user-assigned identity, set client_id.")
    }
}

/// The client credentials grant of Microsoft Entra ID.
private struct AzureApplication: TokenSource {
    enum Proof: Sendable {
        case secret(Secret)
        case certificate(PrivateKey, thumbprint: [UInt8])
        case assertion(Secret)
    }

    let origin: String
    let client: String
    let resource: String
    let endpoint: TokenEndpoint
    let proof: CredentialFile<Proof>
    let tokenFile: String?

    func reload() { proof.reload() }

    func token(deadline: Deadline) throws(BackendError) -> AccessToken {
        try proof.use { proof throws(BackendError) in
            var fields = [
                ("grant_type", "client_credentials"), ("client_id", client), ("scope", resource + "/.default"),
            ]
            let assertion: Secret
            switch proof {
            case .secret(let secret):
                return try endpoint.post(fields, secrets: [("client_secret", secret)], deadline: deadline)
            case .assertion(let given): assertion = given
            case .certificate(let key, let thumbprint):
                var jwt = JWT(client: client, audience: endpoint.url, seconds: 600)
                jwt.header.add("x5t", Base64URL.text(thumbprint))
                jwt.claims.add("jti", UUID().uuidString.lowercased())
                assertion = try jwt.signed(with: key)
            }
            fields.append(("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer"))
            return try endpoint.post(fields, secrets: [("client_assertion", assertion)], deadline: deadline)
        }
    }
}
