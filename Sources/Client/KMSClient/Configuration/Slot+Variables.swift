// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport
package import OpenSSLCrypto

/// Slots that no configuration file describes.
extension Configuration.Slot {
    /// The settings that a server file can have beside endpoints, trust and credentials.
    package static var backendSettingNames: [String] { ["backend", "mount", "namespace", "auth", "auth_mount"] }

    /// The variables that give `bao` and `vault` their address, in the order of precedence.
    package static var clusterVariables: [String] { ["BAO_ADDR", "VAULT_ADDR"] }

    /// - Parameter backendSettings: values of `backendSettingNames`.
    package init(backendSettings: [String: String]) throws(ConfigurationError) {
        let variables = Dictionary(backendSettings.map { (SettingVariables.name(of: $0.key), $0.value) }) { a, _ in a }
        try self.init(reading: .nothing, in: nil) { variables[$0] }
    }

    /// The cluster that `bao` or `vault` would use in this environment; nil if no variable names one.
    package static func ofAdministrator(
        reading secrets: Configuration.Secrets, in context: LibraryContext?, environment: @escaping (String) -> String?
    ) throws(ConfigurationError) -> Configuration.Slot? {
        guard clusterVariables.contains(where: { environment($0) != nil }) else { return nil }
        var own: [String: String] = ["KMS_PKCS11_BACKEND": OpenBao.name, "KMS_PKCS11_LABEL": OpenBao.name]
        // `bao login` and `vault login` write this file. A token in a variable takes precedence.
        let file: String? = environment("BAO_TOKEN_PATH") ?? environment("HOME").map { $0 + "/.vault-token" }
        let hasToken = ["BAO_TOKEN", "VAULT_TOKEN"].contains { environment($0) != nil }
        if let file, !hasToken, GivenFile.exists(file) { own["KMS_PKCS11_API_KEY_FILE"] = file }
        let settings: [String: String] = own
        return try Configuration.Slot(reading: secrets, in: context) {
            $0.hasPrefix("KMS_PKCS11_") ? settings[$0] : environment($0)
        }
    }

    private init(
        reading secrets: Configuration.Secrets, in context: LibraryContext?, variable: @escaping (String) -> String?
    ) throws(ConfigurationError) {
        var layers: ConfigurationLayers = ConfigurationLayers()
        try layers.override(with: variable)
        let scope: ConfigurationScope = ConfigurationScope(environment: variable, context: context)
        self = try layers.slots(in: scope, reading: secrets).0.first ?? Configuration.Slot()
    }
}
