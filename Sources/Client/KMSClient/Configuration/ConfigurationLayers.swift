internal import KMSConfiguration
internal import KMSSupport
internal import KMSTransport

/// What was said, before it is applied: first the variable, then the `[[slot]]`, then the top of the file, then a variable
/// that only stands in, then the default. A credential is fetched only at the end, so that a variable spares the file.
struct ConfigurationLayers {
    struct Slot {
        /// Where the slot is described, for errors.
        var origin: String
        var entries: [String: ConfigurationEntry] = [:]
    }

    var top: [String: ConfigurationEntry] = [:]
    /// Without `[[slot]]` the top describes the only one.
    var slots = [Slot(origin: "")]
    var log: [String: ConfigurationEntry] = [:]
    /// The `KMS_PKCS11_` variables, which apply to the first slot.
    private var variables: [String: ConfigurationEntry] = [:]

    init() {}

    /// Whether nothing was said.
    var isEmpty: Bool { top.isEmpty && log.isEmpty && slots.allSatisfy(\.entries.isEmpty) }

    mutating func override(with variable: (String) -> String?) throws(ConfigurationError) {
        if let level = variable("KMS_PKCS11_LOG") {
            log["level"] = ConfigurationEntry("level", variable: "KMS_PKCS11_LOG", text: level)
        }
        let given = try SettingVariables.entries(variable)
        // The file's endpoint and credential must not reach another kind of KMS.
        if let backend = given["backend"], let written = slots[0].entries["backend"] ?? top["backend"],
            ConfigurationLayers.backend(of: written) != ConfigurationLayers.backend(of: backend)
        {
            throw backend.error("\(written.origin) sets a different backend; remove one of the two")
        }
        variables = given
    }

    // MARK: - Slots

    func slots(
        in scope: ConfigurationScope, reading secrets: Configuration.Secrets
    ) throws(ConfigurationError) -> ([Configuration.Slot], [Configuration.Value]) {
        var scope = scope
        var done: [Configuration.Slot] = []
        var values: [Configuration.Value] = []
        for (index, slot) in slots.enumerated() {
            let own = index == 0 ? variables : [:]
            let backend = ConfigurationLayers.backend(of: own["backend"] ?? slot.entries["backend"] ?? top["backend"])
            var collected = SlotEntries(inherited(by: backend))
            collected.override(with: slot.entries)
            collected.override(with: own)
            collected.apply(
                BackendTable.kind(backend).variables, isFirstSlot: index == 0, environment: scope.environment)
            var entries = collected.entries
            let hasClientCertificate = entries["cert_file"] != nil
            scope.hasCredentials = [.everything, .forLogins, .all(ofSlot: index)].contains(secrets)
            if !scope.hasCredentials {
                let readsClient = secrets == .clientCertificate(ofSlot: index)
                for key in ConfigurationKeys.slot
                where key.group == .credential || (key.group == .client && !readsClient) {
                    entries[key.name] = nil
                }
            }
            var settings: Configuration.Slot
            do {
                settings = try self.settings(entries, of: backend, scope)
            } catch {
                let isNamed = ConfigurationKeys.slot.contains {
                    $0.group == .credential && entries[$0.name]?.isVariable == false
                }
                scope.hasCredentials = false
                guard secrets == .forLogins, !isNamed, let rest = try? self.settings(entries, of: backend, scope) else {
                    throw error
                }
                settings = rest
                settings.credentialFailure = error.description
            }
            settings.hasClientCertificate = hasClientCertificate
            settings.withheldCredential = collected.withheld
            // A PIN can be that credential too, and is then refused.
            if scope.hasCredentials, let source = collected.withheld?.source {
                settings.withheldCredential?.secret = try? CredentialSource.resolve(
                    source, for: [], environment: scope.environment)
            }
            guard !done.contains(where: { $0.label == settings.label }) else {
                throw ConfigurationError(
                    "\(slot.origin): two slots have the label \"\(settings.label)\"; give each [[slot]] its own label")
            }
            values += ConfigurationKeys.slot.filter { $0.backend == nil || $0.backend == backend }.map { key in
                ConfigurationLayers.value(of: key, entries[key.name]?.with(scope), settings)
            }
            done.append(settings)
        }
        try checkFallbacks(done)
        return (done, values)
    }

    private func settings(
        _ entries: [String: ConfigurationEntry], of backend: String, _ scope: ConfigurationScope
    ) throws(ConfigurationError) -> Configuration.Slot {
        var settings = Configuration.Slot()
        settings.proxy = ProxySettings.fromEnvironment(scope.environment)
        settings.tokenTransports = scope.tokenTransports
        let entries = entries.mapValues { $0.with(scope) }
        for key in ConfigurationKeys.slot {
            guard let entry = entries[key.name] else { continue }
            if let only = key.backend, only != backend {
                throw entry.error(
                    "this setting applies only to backend \"\(only)\", not \"\(backend)\"; remove it, or set backend"
                )
            }
            try key.apply(entry, to: &settings)
        }
        try SlotRules.client(&settings, entries)
        try BackendTable.kind(backend).complete(&settings, entries, scope)
        return settings
    }

    /// The name that the entry has, right or wrong.
    private static func backend(of entry: ConfigurationEntry?) -> String {
        if case .text(let name) = entry?.value { name } else { Configuration.Slot().backend }
    }

    /// What the top of the file says for a slot. Address and credential of one kind of KMS are nothing for another kind.
    func inherited(by backend: String) -> [String: ConfigurationEntry] {
        guard slots.contains(where: { !$0.origin.isEmpty }) else { return top }
        let isOther = ConfigurationLayers.backend(of: top["backend"]) != backend
        var entries = top
        for key in ConfigurationKeys.slot {
            let isForeign = key.backend != nil && key.backend != backend
            let isPersonal = [.endpoints, .credential, .client, .keys].contains(key.group)
            if isForeign || (isOther && isPersonal) { entries[key.name] = nil }
        }
        return entries
    }

    private static func value(
        of key: ConfigurationKey<Configuration.Slot>, _ entry: ConfigurationEntry?, _ slot: Configuration.Slot
    ) -> Configuration.Value {
        guard let entry else {
            let isProxy = key.name == "proxy" && !slot.proxy.origin.isEmpty
            return Configuration.Value(
                slot: slot.label, key: key.name, text: key.effective?(slot) ?? key.standard,
                origin: isProxy ? slot.proxy.origin : "default")
        }
        let text = key.isSecret ? hidden(entry, slot) : shown(entry, of: key)
        return Configuration.Value(slot: slot.label, key: key.name, text: text, origin: entry.origin)
    }

    /// A credential file that this configuration does not use is never opened, so its value can be anything.
    private static func shown(_ entry: ConfigurationEntry, of key: ConfigurationKey<Configuration.Slot>) -> String {
        guard let text = entry.text else { return entry.value.text }
        if key.group == .credential, !Redaction.isPath(text, in: entry.located("")) { return Redaction.hiddenPath }
        return Redaction.hasPrivateKey(text) ? Redaction.hiddenValue : entry.value.text
    }

    /// Where a secret is may be shown, and a proxy without its password.
    private static func hidden(_ entry: ConfigurationEntry, _ slot: Configuration.Slot) -> String {
        guard case .text(let text) = entry.value else { return "(hidden)" }
        if entry.key == "proxy" { return slot.proxy.address == nil ? entry.value.text : slot.proxy.quotedAddress }
        return CredentialSource.isPrintable(text, environment: entry.scope.environment) ? entry.value.text : "(hidden)"
    }

    // MARK: - Log

    func logSettings() throws(ConfigurationError) -> (settings: LogSettings, values: [Configuration.Value]) {
        var settings = LogSettings()
        var values: [Configuration.Value] = []
        for key in ConfigurationKeys.log {
            if let entry = log[key.name] { try key.apply(entry, to: &settings) }
        }
        for key in ConfigurationKeys.log {
            let entry = log[key.name]
            let standard = key.effective?(settings) ?? key.standard
            values.append(
                Configuration.Value(
                    key: key.name, text: entry?.value.text ?? standard, origin: entry?.origin ?? "default"))
        }
        return (settings, values)
    }
}

extension ProxySettings {
    /// Without user and password, as TOML.
    var quotedAddress: String { ConfigurationDocument.Value.text(shownAddress).text }

    var quotedExceptions: String { ConfigurationDocument.Value.texts(exceptions).text }
}

extension ConfigurationDocument.Value {
    /// As TOML.
    var text: String {
        switch self {
        case .text(let text): ConfigurationText.quoted(text)
        case .number(let number): "\(number)"
        case .boolean(let flag): "\(flag)"
        case .texts(let texts): "[" + texts.map(ConfigurationText.quoted).joined(separator: ", ") + "]"
        case .table(let table):
            "{ " + table.entries.map { "\($0.key) = \($0.value.text)" }.joined(separator: ", ") + " }"
        case .tables, .other: name
        }
    }
}

enum ConfigurationText {
    /// As a TOML string.
    static func quoted(_ text: String) -> String {
        var quoted = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"", "\\": quoted += "\\\(scalar)"
            case "\n": quoted += "\\n"
            case _ where scalar.value < 0x20 || scalar.value == 0x7F: quoted += " "
            default: quoted.unicodeScalars.append(scalar)
            }
        }
        return quoted + "\""
    }
}
