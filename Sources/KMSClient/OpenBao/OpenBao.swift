internal import KMSTransport

/// OpenBao's and HashiCorp Vault's secrets engine Transit.
enum OpenBao: BackendKind {
    static var name: String { "openbao" }

    static var settings: [ConfigurationKey<Configuration.Slot>] {
        [
            ConfigurationKey("mount", .text(mount), standard: "\"transit\""),
            ConfigurationKey("namespace", .text(namespace), standard: "none"),
            ConfigurationKey(
                "auth", .choice { (slot, way: OpenBaoSettings.Way) in slot[OpenBaoSettings.self].way = way },
                standard: "\"token\""),
            ConfigurationKey("auth_mount", .text(authMount), standard: "that of auth"),
        ]
    }

    static var variables: [BackendVariable] {
        [
            BackendVariable("api_endpoint", "BAO_ADDR"), BackendVariable("api_endpoint", "VAULT_ADDR"),
            // An administrator's shell has a token, too, which is no credential of a role or a user.
            BackendVariable("api_key", "BAO_TOKEN", with: ("auth", "token")),
            BackendVariable("api_key", "VAULT_TOKEN", with: ("auth", "token")),
        ]
    }

    private static func mount(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) { slot[OpenBaoSettings.self].mount = try self.path(path, entry) }

    private static func namespace(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) { slot[OpenBaoSettings.self].namespace = try self.path(path, entry) }

    private static func authMount(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) { slot[OpenBaoSettings.self].authMount = try self.path(path, entry) }

    /// As `bao` shows it: `transit/`, or without the slash at its end.
    private static func path(_ text: String, _ entry: ConfigurationEntry) throws(ConfigurationError) -> String {
        let path = text.hasSuffix("/") ? String(text.dropLast()) : text
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        guard !parts.contains(where: { $0.isEmpty || $0 == "." || $0 == ".." }) else {
            throw entry.error("it must be a path without a slash in front, such as \"transit\" or \"team/keys\"")
        }
        return path
    }

    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) {
        // Transit keeps no key for a session only.
        slot.hasLocalSessionKeys = true
    }

    static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend {
        OpenBaoTransit(slot[OpenBaoSettings.self], transport: transport)
    }

    static var remedies: Remedies {
        Remedies(
            noCredential: "Set api_key in the configuration, or give --api-key-file.",
            wrongCredential:
                "Check the credential, and auth, auth_mount and namespace in the configuration. The endpoint has no /v1.",
            unavailable: "Check the network, and with `bao status` that the node is unsealed and knows a leader.",
            listing: "Check mount in the configuration, and that the policy may list MOUNT/keys and read MOUNT/keys/+.",
            noKey: "Make one (bao write -f MOUNT/keys/NAME type=ecdsa-p256), and let the policy read MOUNT/keys/+.",
            unseenKey: "Check the name (kmsctl key list), and that the policy may read MOUNT/keys/+.",
            signing: "Check that the policy may update MOUNT/sign/+.",
            export: "The key needs exportable=true, and the policy the right to read MOUNT/export/signing-key/+/+.",
            hiding: "Keep it in another mount, or let the policy deny to read it.")
    }

    static var healthRequest: HTTPRequest {
        // A standby is as good as the active node.
        HTTPRequest(.get, "/v1/sys/health?standbyok=true&perfstandbyok=true")
    }

    static func warmUp() { OpenBaoTransit.warmUp() }
}

package struct OpenBaoSettings: BackendSettings {
    /// How the credential becomes a token.
    package enum Way: String, Sendable, CaseIterable {
        /// It is one.
        case token
        /// Role id and secret id.
        case approle
        /// User and password; LDAP's and RADIUS's requests are the same.
        case userpass
    }

    package var mount = "transit"
    package var namespace: String?
    package var way = Way.token
    /// nil: what the way is called.
    package var authMount: String?

    package init() {}
}
