// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSTransport

/// Azure Key Vault and Managed HSM.
enum Azure: BackendKind {
    static var name: String { "azure" }

    /// `complete` reads them together.
    static var settings: [ConfigurationKey<Configuration.Slot>] {
        let text = ConfigurationKey<Configuration.Slot>.Kind.text { _, _, _ in }
        return [
            ConfigurationKey("tenant_id", text, standard: "none"),
            ConfigurationKey("client_id", text, standard: "none"),
            ConfigurationKey("client_secret", text, standard: "none", group: .credential, isSecret: true),
            ConfigurationKey("client_certificate", text, standard: "none", group: .credential),
            ConfigurationKey("client_certificate_password", text, standard: "none", group: .credential, isSecret: true),
            ConfigurationKey("federated_token_file", text, standard: "none", group: .credential),
            ConfigurationKey("authority_host", text, standard: "\"\(AzureCredentials.defaultAuthority)\""),
            ConfigurationKey("managed_identity", .flag { _, _, _ in }, standard: "true on Azure"),
            ConfigurationKey(
                "hsm_keys", .flag { _, _, _ in }, standard: "true for Managed HSM",
                effective: { "\($0[AzureSettings.self].createsHSMKeys)" }),
            ConfigurationKey(
                "key_lifetime_days",
                .number(1...36_500) { slot, days, _ in slot[AzureSettings.self].lifetimeDays = days }, standard: "none",
                unit: "days"),
        ]
    }

    static var variables: [BackendVariable] {
        let alike = [
            "tenant_id", "client_id", "client_secret", "client_certificate_password", "federated_token_file",
            "authority_host",
        ]
        return alike.map { BackendVariable($0, "AZURE_" + $0.uppercased()) } + [
            BackendVariable("client_certificate", "AZURE_CLIENT_CERTIFICATE_PATH"),
            BackendVariable("api_endpoint", "AZURE_KEYVAULT_URL"),
        ]
    }

    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) {
        var settings = slot[AzureSettings.self]
        let urls = slot.endpoints.compactMap { try? EndpointURL($0) }
        if urls.contains(where: { !$0.path.isEmpty }), let entry = entries.endpoint {
            throw entry.error("it must be the vault's URL without a path, such as https://NAME.vault.azure.net")
        }
        settings.servers = urls.map { "\((slot.tls.serverName ?? $0.host).lowercased()):\($0.port)" }
        let domain = (slot.tls.serverName ?? urls.first?.host ?? "").lowercased().drop { $0 != "." }.dropFirst()
        let isManagedHSM = domain.hasPrefix("managedhsm.")
        settings.createsHSMKeys = entries["hsm_keys"]?.flag ?? isManagedHSM
        if isManagedHSM || domain.hasPrefix("vault.") { settings.resource = "https://\(domain)" }
        var entries = entries
        // A file with the vault and the credential also decides, by the vault's name, where that credential logs in.
        if entries["authority_host"]?.origin == "AZURE_AUTHORITY_HOST", entries.endpoint?.isVariable == false,
            entries.credentials.contains(where: { !$0.isVariable })
        {
            entries["authority_host"] = nil
        }
        if scope.hasCredentials, slot.apiKey == nil {
            settings.source = try AzureCredentials(
                resource: settings.resource, slot: slot, entries: entries, scope: scope
            )
            .find()
            slot.needsNoKey = settings.source != nil
        }
        slot[AzureSettings.self] = settings
        slot.hasLocalSessionKeys = true
    }

    static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend {
        AzureKeyVault(slot[AzureSettings.self], keys: slot.keys, transport: transport)
    }

    static var retriesInternalErrors: Bool { true }

    static var invalidCredential: String { "invalid" }

    static var remedies: Remedies {
        Remedies(
            noCredential:
                "Set tenant_id, client_id and client_secret (or AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET),"
                + " or give the machine a managed identity.",
            wrongCredential:
                "Check tenant_id and client_id, and that the secret, certificate or token has not expired.",
            listing: "Listing needs the data action keys/read on the whole vault.",
            noKey: "Generate a key: kmsctl key generate NAME --type ec.",
            unseenKey: "Check the name (kmsctl key list) and the vault in api_endpoint.",
            namedKey: "Check the vault in api_endpoint and the name in the keys setting (see az keyvault key list).",
            signing: "Check that the role allows the data action keys/sign/action.",
            notForSigning: "Use an RSA or EC key whose permitted operations include sign.",
            export: "Azure does not export private keys; agents need a key in another KMS.",
            hiding: "Leave it out of the keys setting.")
    }

    /// Managed HSM sends 401 without a body.
    static func origin(of response: HTTPResponse) -> HTTPResponse.Origin {
        let isChallenge: Bool = response.status == 401 && response.body.isEmpty
        return isChallenge || AzureFailure.detail(in: response.body) != nil ? .kms : .otherServer
    }

    static var healthRequest: HTTPRequest {
        var request = HTTPRequest(.get, "/healthstatus")
        request.expectsJSON = false
        return request
    }
}

struct AzureSettings: BackendSettings {
    /// The vault as `host:port`.
    var servers: [String] = []
    var createsHSMKeys: Bool = false
    var source: (any TokenSource)?
    /// The audience of the tokens.
    var resource: String = "https://vault.azure.net"
    var lifetimeDays: Int?

    var tokenFile: String? { source?.tokenFile }

    /// The path of a URL without a query, if it points to the vault.
    func path(of address: some StringProtocol) -> String? {
        guard address.hasPrefix("https://"), let url = try? EndpointURL(String(address)) else { return nil }
        return servers.contains("\(url.host.lowercased()):\(url.port)") ? url.path : nil
    }

    func parse(_ text: String) -> KeyVersion? {
        let id = path(of: text) == nil ? KeyVersion(text) : KeyVersion(azureID: text)
        return id.flatMap { $0.text.utf8.contains(UInt8(ascii: "_")) || $0.version?.count ?? 32 != 32 ? nil : $0 }
    }
}

extension KeyVersion {
    /// Reads `https://HOST/keys/NAME[/VERSION]`.
    init?(azureID: String) {
        let parts = azureID.split(separator: "/").dropFirst(2)
        guard parts.first == "keys" else { return nil }
        self.init(parts.dropFirst())
    }
}
