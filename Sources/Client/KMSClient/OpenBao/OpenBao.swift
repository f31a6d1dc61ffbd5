internal import KMSBackend
internal import KMSConfiguration
internal import KMSSupport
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
            ConfigurationKey("auth_mount", .text(authMount), standard: "same as auth"),
            ConfigurationKey(
                "auth_role", .text { slot, name, _ in slot[OpenBaoSettings.self].role = name }, standard: "none"),
            // `complete` reads the file, because only some auth methods need it.
            ConfigurationKey(
                "jwt_file", .text { _, _, _ in }, standard: "the pod's token", group: .credential,
                effective: { $0[OpenBaoSettings.self].jwtFile.map { "\"\($0.path)\"" } ?? "none" }),
        ]
    }

    static var variables: [BackendVariable] {
        let fallbacks = [
            ("namespace", "NAMESPACE"), ("ca_certs_file", "CACERT"), ("ca_certs", "CACERT_BYTES"),
            ("ca_certs_dir", "CAPATH"), ("cert_file", "CLIENT_CERT"), ("key_file", "CLIENT_KEY"),
            ("tls_server_name", "TLS_SERVER_NAME"),
        ]
        var variables: [BackendVariable] = []
        for prefix in ["BAO_", "VAULT_"] {
            variables.append(BackendVariable("api_endpoint", prefix + "ADDR", .defaultOfFirstSlot))
            // An administrator's shell has a token, too, which is no credential of a role or a user.
            variables.append(
                BackendVariable(
                    "api_key", prefix + "TOKEN", .defaultOfFirstSlot, with: ("auth", "token"),
                    recipient: prefix + "ADDR"))
            for (key, name) in fallbacks { variables.append(BackendVariable(key, prefix + name)) }
        }
        return variables
    }

    private static func mount(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) { slot[OpenBaoSettings.self].mount = try self.path(path, entry) }

    private static func namespace(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) {
        let path = path.hasPrefix("/") ? String(path.dropFirst()) : path
        // "root" is a reserved name.
        let name = path.isEmpty ? "root" : try self.path(path, entry)
        slot[OpenBaoSettings.self].namespace = name == "root" ? nil : name
    }

    private static func authMount(
        _ slot: inout Configuration.Slot, _ path: String, _ entry: ConfigurationEntry
    ) throws(ConfigurationError) { slot[OpenBaoSettings.self].authMount = try self.path(path, entry) }

    /// As `bao` shows it: `transit/`, or without the slash at its end.
    private static func path(_ text: String, _ entry: ConfigurationEntry) throws(ConfigurationError) -> String {
        let path = text.hasSuffix("/") ? String(text.dropLast()) : text
        let parts = path.split(separator: "/", omittingEmptySubsequences: false)
        guard !parts.contains(where: { $0.isEmpty || $0 == "." || $0 == ".." }) else {
            throw entry.error("it must be a path without a leading slash, such as \"transit\" or \"team/keys\"")
        }
        return path
    }

    static func complete(
        _ slot: inout Configuration.Slot, _ entries: [String: ConfigurationEntry], _ scope: ConfigurationScope
    ) throws(ConfigurationError) {
        // Transit keeps no key for a session only.
        slot.hasLocalSessionKeys = true
        if let pins = entries["pinned_public_keys"], !slot.tls.pins.isEmpty,
            slot.endpoints.contains(where: { $0.hasPrefix("http://") })
        {
            throw pins.error("an http:// endpoint has no certificate to pin; use https://, or remove the pins")
        }
        let settings = slot[OpenBaoSettings.self]
        if settings.way == .kubernetes, settings.role == nil, let auth = entries["auth"] {
            throw auth.error("\"kubernetes\" needs a role; set auth_role")
        }
        guard scope.hasCredentials, slot.apiKey == nil else { return }
        slot[OpenBaoSettings.self].jwtFile = try jwtFile(for: settings.way, entries["jwt_file"])
        slot.needsNoKey = settings.way == .agent || slot[OpenBaoSettings.self].jwtFile != nil
    }

    /// Reads the file once, for forked workers that lack the permission.
    private static func jwtFile(
        for way: OpenBaoSettings.Way, _ entry: ConfigurationEntry?
    ) throws(ConfigurationError) -> OpenBaoJWTFile? {
        guard way == .kubernetes || (way == .jwt && entry != nil) else { return nil }
        let jwt = OpenBaoJWTFile(path: entry.map { $0.located($0.text ?? "") } ?? OpenBaoJWTFile.kubernetesPath)
        // A missing default file is no error yet, because the program may give the JWT as its PIN.
        guard let error = jwt.file.reload(), let entry else { return jwt }
        throw entry.error(error.description, error.isPermission ? .permission : .invalid)
    }

    static func make(_ slot: Configuration.Slot, transport: any HTTPTransport) -> any Backend {
        OpenBaoTransit(slot[OpenBaoSettings.self], transport: transport)
    }

    static var remedies: Remedies {
        Remedies(
            noCredential:
                "Set api_key (or auth and jwt_file) in the configuration, or pass --api-key-file. An administrator sets"
                + " BAO_TOKEN or VAULT_TOKEN.",
            wrongCredential:
                "Check the credential and the settings auth, auth_mount and namespace. Omit /v1 from the endpoint.",
            unavailable: "Check the network, and run `bao status` to check that the node is unsealed and has a leader.",
            listing:
                "Check the mount setting, and that the policy grants list on MOUNT/keys and read on MOUNT/keys/+.",
            noKey: "Create a key (bao write -f MOUNT/keys/NAME type=ecdsa-p256), and grant read on MOUNT/keys/+.",
            unseenKey: "Check the name (kmsctl key list), and that the policy grants read on MOUNT/keys/+.",
            namedKey:
                "Check mount and the name in the keys setting (see bao list MOUNT/keys), and that the policy"
                + " grants read on MOUNT/keys/NAME.",
            signing: "Check that the policy grants update on MOUNT/sign/+.",
            notForSigning:
                "Use an RSA, ECDSA, Ed25519 or ML-DSA key. Transit does not sign with a version below the key's min_encryption_version.",
            export: "The key needs exportable=true, and the policy must grant read on MOUNT/export/signing-key/+/+.",
            hiding: "Keep it in another mount, or deny read access to it in the policy.",
            locksOutAcrossNodes: true)
    }

    static var healthRequest: HTTPRequest {
        // A standby is as good as the active node.
        var request = HTTPRequest(.get, "/v1/sys/health?standbyok=true&perfstandbyok=true")
        request.headers = headers
        return request
    }

    /// A listener with `require_request_header` refuses requests without this header.
    static var headers: RequestHeaders { RequestHeaders([(name: "X-Vault-Request", value: Secret("true"))]) }
}

package struct OpenBaoSettings: BackendSettings {
    package var tokenFile: String? { jwtFile?.path }

    package var keyLocation: String? { mount == OpenBaoSettings().mount ? nil : "the mount \(mount)" }

    /// Whether the name needs no quoting in a path, a policy or a command.
    static func isGroupName(_ name: String) -> Bool {
        name.utf8.count <= 200
            && name.split(separator: "/", omittingEmptySubsequences: false).allSatisfy(OpenBaoKeyID.isName)
    }

    /// How the credential becomes a token.
    package enum Way: String, Sendable, CaseIterable {
        /// It is one.
        case token
        /// Role id and secret id.
        case approle
        /// User and password; LDAP's and RADIUS's requests are the same.
        case userpass
        /// A JWT that the server verifies by itself.
        case jwt
        /// The token of a Kubernetes service account.
        case kubernetes
        /// No credential: the endpoint is an agent or proxy that adds its own token.
        case agent

        /// Whether the credential is `name:secret`. Only these methods lock a user out after failed logins.
        var hasUserNames: Bool { self == .approle || self == .userpass }
    }

    package var mount = "transit"
    package var namespace: String?
    package var way = Way.token
    /// nil: what the way is called.
    package var authMount: String?
    /// The role of a JWT or Kubernetes login; nil: the default role of the auth method.
    package var role: String?
    /// The source of the JWT if the credential is empty.
    package var jwtFile: OpenBaoJWTFile?

    package init() {}
}

extension Configuration.Slot {
    /// Whether an endpoint on this machine may be `http://`, as the listener of a Vault or OpenBao agent usually is.
    package var allowsLoopbackHTTP: Bool { backend == OpenBao.name }

    /// The group whose keys the slot sees, in a KMS where that is a setting and does not follow from the credential.
    package var group: String? { backend == OpenBao.name ? self[OpenBaoSettings.self].mount : nil }

    /// Does nothing if the slot has no such setting.
    package mutating func select(group name: String) throws(ConfigurationError) {
        guard group != nil, group != name else { return }
        guard OpenBaoSettings.isGroupName(name) else {
            throw ConfigurationError(
                "\"\(name)\" cannot be the path of a Transit mount; use letters, digits and _, with -, . and / in between"
            )
        }
        self[OpenBaoSettings.self].mount = name
    }

    /// Where the slot logs in, if its settings decide that.
    package var loginPath: String? { group.map { _ in OpenBaoPath(self[OpenBaoSettings.self]).login(user: nil) } }

    /// Whether the slot logs in as a machine's role, so that an administrator's token is meant for other commands.
    package var logsInAsRole: Bool { backend == OpenBao.name && self[OpenBaoSettings.self].way != .token }

    /// Whether the slot logs in with a role of `kmsctl server add`.
    package var hasWebServerRole: Bool {
        logsInAsRole && self[OpenBaoSettings.self].authMount?.hasPrefix("kms-server-") == true
    }

    /// From now on, the slot's credential is a token.
    package mutating func useToken() {
        self[OpenBaoSettings.self].way = .token
        self[OpenBaoSettings.self].authMount = nil
    }

    /// The endpoint adds its own token to each request.
    package var hasLocalAgent: Bool { self[OpenBaoSettings.self].way == .agent }
}
