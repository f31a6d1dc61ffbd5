// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// Application Default Credentials from a file.
struct GoogleCredentials: TokenSource {
    private struct Account: Sendable {
        let source: any TokenSource
        let quotaProject: String?
    }

    private let file: CredentialFile<Account>

    var origin: String { file.value.source.origin }
    var tokenFile: String? { file.value.source.tokenFile }

    func token(deadline: Deadline) throws(BackendError) -> AccessToken {
        try file.use { account throws(BackendError) in try account.source.token(deadline: deadline) }
    }

    func reload() {
        file.reload()
        file.value.source.reload()
    }

    /// Searches in the order of the SDKs. `metadata_server = true` takes precedence over variables and gcloud's file.
    static func find(
        _ slot: Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) -> ((any TokenSource)?, quotaProject: String?) {
        let usesMetadata = entries["metadata_server"]?.flag
        if let entry = entries["credentials_file"] ?? gcloudFile(scope), usesMetadata != true || !entry.isVariable {
            let context = try scope.libraryContext()
            let file = try entry.credential { () throws(CredentialError) in
                try CredentialFile(path: entry.located(entry.text ?? "")) {
                    (content, isExposed) throws(CredentialError) in
                    let fields = try GoogleCredentialFields(content)
                    let source = try fields.source(slot, context)
                    guard !isExposed || fields.type == "external_account" else { throw .worldReadable }
                    return Account(source: source, quotaProject: fields.quota_project_id)
                }
            }
            return (GoogleCredentials(file: file), file.value.quotaProject)
        }
        let host = scope.environment("GCE_METADATA_HOST")
        guard usesMetadata ?? (host != nil || MetadataService.firmware("product_name", startsWith: "Google")) else {
            return (nil, nil)
        }
        let url =
            "http://\(host ?? "metadata.google.internal")/computeMetadata/v1/instance/service-accounts/default/token"
        let endpoint = try ConfigurationEntry("", variable: "GCE_METADATA_HOST", text: url).credential {
            () throws(CredentialError) in try TokenEndpoint(url, slot, mayBeLocal: true)
        }
        let service = MetadataService(
            origin: "the metadata server's service account", endpoint: endpoint,
            headers: [("Metadata-Flavor", Secret("Google"))],
            remedy: "Attach a service account to this machine or workload.")
        return (service, nil)
    }

    private static func gcloudFile(_ scope: ConfigurationScope) -> ConfigurationEntry? {
        let folder = scope.environment("CLOUDSDK_CONFIG") ?? scope.environment("HOME").map { $0 + "/.config/gcloud" }
        guard let path = folder.map({ $0 + "/application_default_credentials.json" }), GivenFile.exists(path) else {
            return nil
        }
        return ConfigurationEntry("credentials_file", variable: "gcloud's credentials", text: path)
    }
}

/// The fields of all types of credential files (AIP-4112, AIP-4113 and AIP-4117).
struct GoogleCredentialFields: Decodable {
    var type: String
    var universe_domain: String?
    var quota_project_id: String?
    var client_email: String?
    var private_key_id: String?
    var private_key: SecretField?
    var client_id: String?
    var client_secret: SecretField?
    var refresh_token: SecretField?
    var token_uri: String?
    var token_url: String?
    var audience: String?
    var subject_token_type: String?
    var service_account_impersonation_url: String?
    var workforce_pool_user_project: String?
    var credential_source: GoogleExternalAccount.Source?
    var delegates: [String]?
    var source_credentials: Nested?

    final class Nested: Decodable {
        let fields: GoogleCredentialFields

        init(from decoder: any Decoder) throws {
            guard decoder.codingPath.count == 1 else { throw CredentialError("source_credentials are nested") }
            fields = try GoogleCredentialFields(from: decoder)
        }
    }

    init(_ content: Secret) throws(CredentialError) {
        do {
            self = try content.json(as: Self.self)
        } catch {
            throw CredentialError("is not a Google credential file: \(WireJSON.describe(error))")
        }
    }

    static func required<Value>(_ value: Value?, _ name: String) throws(CredentialError) -> Value {
        guard let value else { throw CredentialError("lacks the field \(name); create the file again") }
        return value
    }

    /// - Parameter isSource: its tokens are for an impersonation.
    fileprivate func source(_ slot: Configuration.Slot, _ context: LibraryContext, isSource: Bool = false)
        throws(CredentialError)
        -> any TokenSource
    {
        guard universe_domain ?? "googleapis.com" == "googleapis.com" else {
            throw CredentialError("has another universe_domain than googleapis.com, which is not supported")
        }
        switch type {
        case "service_account":
            let pem = try Self.required(private_key, "private_key").value
            return ServiceAccount(
                email: try Self.required(client_email, "client_email"), keyID: private_key_id,
                audience: isSource ? "https://iamcredentials.googleapis.com" : Google.defaultEndpoint,
                key: try JWT.signingKey((try? KeyFile(pem, in: context))?.privateKeys.first, in: context))
        case "authorized_user":
            return User(
                client: try Self.required(client_id, "client_id"),
                secrets: [
                    ("client_secret", try Self.required(client_secret, "client_secret").value),
                    ("refresh_token", try Self.required(refresh_token, "refresh_token").value),
                ], endpoint: try TokenEndpoint(token_uri ?? "https://oauth2.googleapis.com/token", slot))
        case "external_account":
            let url = service_account_impersonation_url
            let account = try GoogleExternalAccount(self, slot, isSource: isSource || url != nil)
            guard let url else { return account }
            return GoogleImpersonation(
                source: account, endpoint: try TokenEndpoint(url, slot), role: "workloadIdentityUser")
        case "impersonated_service_account":
            return GoogleImpersonation(
                source: try Self.required(source_credentials, "source_credentials").fields.source(
                    slot, context, isSource: true),
                endpoint: try TokenEndpoint(
                    Self.required(service_account_impersonation_url, "service_account_impersonation_url"), slot),
                delegates: delegates ?? [], role: "serviceAccountTokenCreator")
        case "external_account_authorized_user":
            let client = try Self.required(client_id, "client_id")
            var pair = Data(
                Secret(joining: [Secret(client + ":"), try Self.required(client_secret, "client_secret").value]))
            var encoded = pair.base64EncodedData()
            pair.wipe()
            return User(
                client: client, secrets: [("refresh_token", try Self.required(refresh_token, "refresh_token").value)],
                endpoint: try TokenEndpoint(Self.required(token_url, "token_url"), slot),
                authorization: Secret(joining: [Secret("Basic "), Secret(wiping: &encoded)]))
        default:
            throw CredentialError(
                "has the unsupported type \"\(type.prefix(60))\"; use service_account, authorized_user, external_account or impersonated_service_account"
            )
        }
    }
}

/// A service account signs its own tokens (AIP-4111), and needs no token endpoint.
private struct ServiceAccount: TokenSource {
    let email: String
    let keyID: String?
    let audience: String
    let key: PrivateKey

    var origin: String { "the service account \(email)" }

    func token(deadline: Deadline) throws(BackendError) -> AccessToken {
        var jwt = JWT(client: email, audience: audience + "/", seconds: 3_600)
        if let keyID { jwt.header.add("kid", keyID) }
        return AccessToken(value: try jwt.signed(with: key), seconds: 3_600, isIssued: false)
    }

    func reload() {}
}

private struct User: TokenSource {
    let client: String
    let secrets: [(String, Secret)]
    let endpoint: TokenEndpoint
    /// A workforce identity sends its client in this header.
    var authorization: Secret?

    var origin: String { "gcloud's user credentials" }

    func token(deadline: Deadline) throws(BackendError) -> AccessToken {
        try endpoint.post(
            [("grant_type", "refresh_token")] + (authorization == nil ? [("client_id", client)] : []), secrets: secrets,
            authorization: authorization, deadline: deadline)
    }

    func reload() {}
}
