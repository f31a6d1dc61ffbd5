package import KMSSupport
package import KMSTransport
package import OpenSSLCrypto

/// What the module is told before it meets the KMS: slots, credentials, trust, limits, log.
///
/// Environment and files are read once, when `load` runs in the process that may read them; NGINX's workers see neither
/// `FORTANIX_API_ENDPOINT` nor files of root. `ConfigurationKeys` lists the keys of the file.
package struct Configuration: Sendable {
    /// One slot: a connection to one KMS under one credential.
    package struct Slot: Sendable {
        /// The token's label. The default is that of the vendor's module, so that existing pkcs11: URIs keep working.
        package var label: String = "Fortanix Token"
        package var pinnedSerialNumber: String?
        /// A name of `BackendTable`.
        package var backend: String = "fortanix"
        /// Equivalent nodes, `https://host[:port][/path]` without a trailing slash. Empty: the token is not present.
        package var endpoints: [String] = []
        /// The endpoint that the backend has derived, if the configuration names none.
        var defaultEndpoint: String?
        package var apiKey: Secret?
        /// `file:…` or `env:…`, where the API key came from.
        package var apiKeyReference: String?
        package var tls = TLSOptions()
        package var proxy = ProxySettings()
        /// The KMS knows this client without an API key: by its certificate, or by what this machine is.
        package var needsNoKey = false
        /// `cert_file` is set, whether or not it was read.
        package var hasClientCertificate = false
        /// What only this kind of KMS is told.
        var own: (any BackendSettings)?
        /// The only keys of the token, by the names of the backend. Empty: the KMS lists them.
        package var keys: [String] = []
        /// How long a listing of objects is believed.
        package var cacheSeconds: Int = 60
        /// Total deadline of one C_ call.
        package var deadlineMilliseconds: Int = 10_000
        /// How long one of several endpoints may be silent before another one is asked.
        package var failoverMilliseconds: Int = 2_000
        /// The label of the slot that signs during an outage of this one.
        package var fallback: String?
        package var endpointChoice = EndpointChoice.lastGood
        /// For a KMS that keeps none.
        package var certificates: [Certificate] = []
        package var verifiedSignatures = VerifiedSignatures.auto
        /// Keys that a session generates are made and held in this process instead of the KMS: faster, and in this
        /// machine's memory.
        package var hasLocalSessionKeys = false
        /// 0: no limit.
        package var maximumConcurrentRequests: Int = 0
        /// 0: no limit.
        package var maxSignaturesPerSecond: Int = 0
        package var batchesSignatures: Bool = true
        /// The time between two readiness checks of a worker; 0 turns them off.
        package var keepReadySeconds: Int = 35
        /// Keeps the attributes and certificates that programs write.
        package var objectDirectory: String?
        package var listsAllKeyTypes: Bool = false
        package var defaultUsages: DefaultUsages = .reverse
        /// Whether the token accepts CKM_RSA_X9_31_KEY_PAIR_GEN, and generates an ordinary RSA key for it.
        package var imitatesX931: Bool = false
        package var approvalWait: ApprovalWait = ApprovalWait()
        /// Why the credential that the cloud's own tools use is unusable.
        var credentialFailure: String?
        var withheldCredential: WithheldCredential?
        /// The file in which its settings belong, for messages.
        var settingsPlace: String = "the configuration file"
        /// nil outside of tests.
        var tokenTransports: (any TokenTransports)?

        package init() {}

        /// What logs in without a PIN: the API key; empty: who this client is.
        package var credential: Secret? { apiKey ?? (needsNoKey ? Secret("") : nil) }
    }

    /// The credentials and client certificates that `load` reads. A slot is given by its position.
    package enum Secrets: Sendable, Equatable {
        case everything, nothing
        /// All, but a broken credential that the file does not name fails only a login without a PIN.
        case forLogins
        case all(ofSlot: Int)
        case clientCertificate(ofSlot: Int)
    }

    /// A certificate on this machine that the token shows beside the key that it is for.
    package struct Certificate: Sendable {
        package var name: String
        package var der: [UInt8]
    }

    /// One key as it holds, for `kmsctl config check`.
    package struct Value: Sendable {
        /// The slot's label; nil: a key of `[log]`.
        package var slot: String?
        package var key: String
        /// As TOML, secrets hidden; or what holds without it, in words.
        package var text: String
        /// `FILE:LINE`, the variable, or `default`.
        package var origin: String
    }

    /// In the order of the file; never empty. The first is the default slot, which the environment describes.
    package var slots: [Slot] = [Slot()]
    package var log = LogSettings()
    /// The path of the file, or "environment".
    package var source: String = "environment"
    /// It has bytes only if `load` was given a context.
    package var digest = SettingsDigest()
    /// What is allowed but probably not meant, as `FILE:LINE: sentence`.
    package var warnings: [String] = []
    package var values: [Value] = []

    package init() {}

    /// Variables that name the configuration file, the first that is set: ours, then the one that products for the
    /// vendor's module set.
    package static var pathVariables: [String] { ["KMS_PKCS11_CONF", "FORTANIX_PKCS11_CONFIG_PATH"] }

    /// The files that are looked for when no variable names one: ours, then the vendor's.
    package static var defaultPaths: [String] { ["/etc/kms-pkcs11/kms-pkcs11.conf", "/etc/fortanix/pkcs11.conf"] }

    /// Reads file and environment. Variables: those of `pathVariables` name the file, `KMS_PKCS11_LOG` the log level;
    /// `SlotEntries` applies `SettingVariables` and the variables of each slot's backend;
    /// `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`, also in lower case, hold where the file says nothing. An empty variable
    /// counts as unset.
    ///
    /// - Parameters:
    ///   - secrets: those to read. The files of the others may belong to another user.
    ///   - context: reads keys and certificates; nil: one of its own, of which a process can have some hundred.
    package static func load(
        reading secrets: Secrets = .everything, in context: LibraryContext? = nil,
        defaultPaths: [String] = Configuration.defaultPaths, tokenTransports: (any TokenTransports)? = nil,
        environment: @escaping (String) -> String?
    ) throws(ConfigurationError) -> Configuration {
        func variable(_ name: String) -> String? { environment(name).flatMap { $0.isEmpty ? nil : $0 } }
        var configuration = Configuration()
        var layers = ConfigurationLayers()
        let named = pathVariables.first { variable($0) != nil }
        for path in named.flatMap(variable).map({ [$0] }) ?? defaultPaths.filter(GivenFile.exists) {
            let file: GivenFile
            do throws(GivenFile.Failure) {
                file = try GivenFile(path: path)
            } catch {
                // It is another user's, and the variables say what this program needs.
                if named == nil, error.isPermission, hasEndpoint(variable) {
                    configuration.warnings.append("\(path) is ignored: \(error.reason)")
                    continue
                }
                let remedy = named.map { "correct \($0) or the file's permissions" }
                throw ConfigurationError(
                    "\(Redaction.path(path)): cannot read the configuration file: \(error.reason); "
                        + (remedy ?? "correct the file's permissions, or remove the file"), error.kind)
            }
            var reader = try ConfigurationReader(file)
            layers = try reader.layers()
            configuration.source = path
            configuration.digest = SettingsDigest(of: file, in: context)
            configuration.warnings += reader.warnings
            // A sample in which everything is a comment does not hide the next file.
            if !layers.isEmpty { break }
        }
        try layers.override(with: variable)
        let scope = ConfigurationScope(environment: variable, context: context, tokenTransports: tokenTransports)
        (configuration.slots, configuration.values) = try layers.slots(in: scope, reading: secrets)
        configuration.noteSettingsPlace(among: named == nil ? defaultPaths : [])
        configuration.warnings += configuration.slots.flatMap(\.warnings)
        for slot in configuration.slots where [.everything, .forLogins].contains(secrets) && slot.credential == nil {
            guard configuration.slots.contains(where: { $0.fallback == slot.label }) else { continue }
            configuration.warnings.append(
                "the fallback \"\(slot.label)\" has no credential, so it cannot sign during an outage; set its api_key")
        }
        let log = try layers.logSettings()
        configuration.log = log.settings
        configuration.values += log.values
        return configuration
    }

    /// - Parameter paths: the files that were searched, in order.
    private mutating func noteSettingsPlace(among paths: [String]) {
        var place = source
        if source == Configuration().source {
            place = Self.defaultPaths[0]
        } else if let hidden = paths.drop(while: { $0 != source }).dropFirst().first(where: GivenFile.exists) {
            place += ", which is read instead of \(hidden)"
        }
        for index in slots.indices { slots[index].settingsPlace = place }
    }

    /// Whether the variables alone say where the KMS is.
    private static func hasEndpoint(_ variable: (String) -> String?) -> Bool {
        let backend = variable("KMS_PKCS11_BACKEND") ?? Slot().backend
        guard backend == Slot().backend else { return true }
        if ["api_endpoint", "endpoints"].contains(where: { variable(SettingVariables.name(of: $0)) != nil }) {
            return true
        }
        return BackendTable.kind(backend).variables.contains { $0.key == "api_endpoint" && variable($0.name) != nil }
    }
}
