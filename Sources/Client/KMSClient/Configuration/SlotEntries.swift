// SPDX-License-Identifier: Apache-2.0
internal import KMSConfiguration
internal import KMSSupport

/// A credential that a slot does not get, because it is written beside another endpoint.
struct WithheldCredential: Sendable {
    let reason: String
    /// The endpoints that may receive it.
    let endpoints: [String]
    /// The value of `api_key`, which can name a file or a variable.
    let source: String?
    /// Whether a variable has replaced the endpoint of the file.
    let isDueToVariable: Bool
    var secret: Secret?
}

/// The settings of one slot, collected from the top of the file, its `[[slot]]` and the variables.
///
/// A credential that is written beside an endpoint goes only to that endpoint. One without an endpoint goes to the slot's.
struct SlotEntries {
    private(set) var entries: [String: ConfigurationEntry]
    private(set) var withheld: WithheldCredential?

    init(_ entries: [String: ConfigurationEntry]) { self.entries = entries }

    /// Applies settings that take precedence. What they say of one key of a group, they say of the group.
    mutating func override(with upper: [String: ConfigurationEntry]) {
        if let new = upper.endpoint, let own = entries.endpoint, !new.isOwnVariable {
            for credential in entries.credentials where !credential.isVariable || own.isVariable {
                if !may(credential, beside: own, reach: new) { entries[credential.key] = nil }
            }
        }
        let keys = ConfigurationKeys.slot
        let groups = keys.filter { upper[$0.name] != nil }.compactMap(\.group)
        for key in keys {
            if let group = key.group, groups.contains(group) { entries[key.name] = nil }
            if let entry = upper[key.name] { entries[key.name] = entry }
        }
    }

    /// Applies the variables of the slot's backend.
    mutating func apply(_ variables: [BackendVariable], isFirstSlot: Bool, environment: (String) -> String?) {
        func entry(_ key: String, _ name: String) -> ConfigurationEntry? {
            environment(name).map { ConfigurationEntry(key, variable: name, text: $0) }
        }
        var overrides: [String: ConfigurationEntry] = [:]
        let written = entries
        for variable in variables where isFirstSlot || variable.effect == .defaultOfEachSlot {
            guard let given = entry(variable.key, variable.name) else { continue }
            if let (key, wanted) = variable.condition, let found = written[key]?.text, found != wanted { continue }
            guard variable.effect != .override else {
                overrides[variable.key] = given
                continue
            }
            guard entries[variable.key] == nil, !written.hasGroup(of: variable.key) else { continue }
            if let own = variable.recipient.flatMap({ entry("api_endpoint", $0) }), let used = entries.endpoint {
                // A token for one node of the configured cluster selects that node.
                if own.value.endpoints.allSatisfy(used.value.endpoints.contains) {
                    entries[used.key] = nil
                    entries[own.key] = own
                } else if !may(given, beside: own, reach: used) {
                    continue
                }
            }
            entries[variable.key] = given
        }
        override(with: overrides)
    }

    private mutating func may(
        _ credential: ConfigurationEntry, beside own: ConfigurationEntry, reach recipient: ConfigurationEntry
    ) -> Bool {
        let allowed = own.value.endpoints
        guard let other = recipient.value.endpoints.first(where: { !allowed.contains($0) }) else { return true }
        withheld = WithheldCredential(
            reason: "the credential of \(credential.origin) is for \(allowed.joined(separator: ", ")), so it is not"
                + " sent to \(other) of \(recipient.origin)",
            endpoints: allowed, source: credential.key == "api_key" ? credential.text : nil,
            isDueToVariable: recipient.isVariable)
        return false
    }
}

extension [String: ConfigurationEntry] {
    /// `api_endpoint` or `endpoints`.
    var endpoint: ConfigurationEntry? { self["api_endpoint"] ?? self["endpoints"] }

    var credentials: [ConfigurationEntry] {
        ConfigurationKeys.slot.filter { $0.group == .credential }.compactMap { self[$0.name] }
    }

    fileprivate func hasGroup(of name: String) -> Bool {
        let keys = ConfigurationKeys.slot
        guard let group = keys.first(where: { $0.name == name })?.group else { return false }
        return keys.contains { $0.group == group && self[$0.name] != nil }
    }
}

extension ConfigurationEntry {
    /// Whether this is a `KMS_PKCS11_` variable. No other program sets one, so it edits the file on purpose.
    fileprivate var isOwnVariable: Bool { origin == SettingVariables.name(of: key) }
}
