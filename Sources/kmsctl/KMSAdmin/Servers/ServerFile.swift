// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSConfiguration
import KMSSupport
import KMSTransport

/// The TOML file that `kmsctl server add` writes and `kmsctl nginx adopt` reads.
package struct ServerFile {
    package let name: String
    package var connection: SavedConnection
    package let apiKey: Secret
    /// The credential that can import keys.
    package let setupKey: Secret

    package var endpoints: [String] { connection.endpoints }
    /// The CA certificates as PEM; nil for the system's trust store.
    package var authorities: [UInt8]? { connection.authorities.map { Array($0.utf8) } }

    init(name: String, connection: SavedConnection, apiKey: Secret, setupKey: Secret) {
        self.name = name
        self.connection = connection
        self.apiKey = apiKey
        self.setupKey = setupKey
    }

    package init(path: String) throws {
        func failure(_ problem: String) -> CommandFailure {
            CommandFailure(
                .input, "\(path) is not a complete server file: \(problem)",
                remedy: "Use the file that `kmsctl server add NAME` writes on the administrator's machine.")
        }
        var file = try InputFile.read(path, what: "the server file")
        defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        let root: ConfigurationDocument.Table
        do { root = try ConfigurationDocument(file.bytes).root } catch {
            throw failure("line \(error.line) is not TOML")
        }
        func text(_ key: String) throws -> String {
            guard case .text(let text)? = root[key]?.value else { throw failure("it lacks \(key)") }
            return text
        }
        var found: SavedConnection = SavedConnection(endpoints: [])
        for key in Configuration.Slot.backendSettingNames where root[key] != nil {
            found.backendSettings[key] = try text(key)
        }
        guard let hasFortanixAPI = try? found.slot().hasFortanixAPI else {
            throw failure("this kmsctl does not understand its backend, mount or auth")
        }
        func credential(_ key: String) throws -> Secret {
            let given: Secret? = try? Secret(text(key))
            let valid: Secret? = try? given.map {
                hasFortanixAPI ? try FortanixCredential($0).key : try SecretText.word($0)
            }
            guard let valid, !valid.isEmpty else { throw failure("it has no valid \(key)") }
            return valid
        }
        name = try text("server")
        apiKey = try credential("api_key")
        setupKey = try credential("setup_api_key")
        guard case .texts(let urls)? = root["endpoints"]?.value, case let valid = urls.compactMap(found.endpoint),
            valid.count == urls.count, !valid.isEmpty
        else { throw failure("it has no valid endpoints") }
        found.endpoints = valid
        found.authorities = try? text("ca_certs")
        found.serverName = try? text("tls_server_name")
        if case .texts(let pins)? = root["pinned_public_keys"]?.value { found.pins = pins }
        if case .boolean(true)? = root["ca_certs_system"]?.value { found.addsSystemAuthorities = true }
        connection = found
        if file.isWorldReadable { SecretInput.warnAboutMode(path) }
    }

    /// The credentials come last, so a truncated file is rejected.
    package var content: Secret {
        var lines = ["# This file contains credentials. Use it with `kmsctl nginx adopt`, and then delete it."]
        lines += ["server = \(Self.quoted(name))"] + settings
        if let pem = connection.authorities { lines.append("ca_certs = \"\"\"\n\(pem)\"\"\"") }
        return Secret(joining: [
            Secret(lines.joined(separator: "\n") + "\napi_key = \""), apiKey, Secret("\"\nsetup_api_key = \""),
            setupKey, Secret("\"\n"),
        ])
    }

    /// Whether the credential differs from this file's only in its secret.
    package func isForSameApp(as key: Secret?) -> Bool {
        func principal(_ key: Secret) -> [UInt8] {
            if let app = try? FortanixCredential(key).encodedAppID { return Array(app.utf8) }
            return key.withBytes { Array($0.prefix($0.firstIndex(of: UInt8(ascii: ":")) ?? 0)) }
        }
        return key.map(principal) == principal(apiKey)
    }

    /// Whether the slot logs in where this file does, and sees its group.
    package func hasBackendSettings(of slot: Configuration.Slot) -> Bool {
        guard let own = try? connection.slot() else { return false }
        return own.backend == slot.backend && own.group == slot.group && own.loginPath == slot.loginPath
    }

    /// The names that `settings` can have.
    package static var settingNames: [String] {
        ["endpoints", "endpoint_choice", "pinned_public_keys", "tls_server_name", "ca_certs_system"]
            + Configuration.Slot.backendSettingNames
    }

    /// The lines of kms-pkcs11.conf, except for CA and credential.
    package var settings: [String] {
        func list(_ texts: [String]) -> String { "[\(texts.map(Self.quoted).joined(separator: ", "))]" }
        var lines = Configuration.Slot.backendSettingNames.compactMap { name in
            connection.backendSettings[name].map { "\(name) = \(Self.quoted($0))" }
        }
        lines.append("endpoints = \(list(endpoints))")
        if endpoints.count > 1, !connection.isCluster { lines.append("endpoint_choice = \"first_healthy\"") }
        if !connection.pins.isEmpty { lines.append("pinned_public_keys = \(list(connection.pins))") }
        if let name = connection.serverName { lines.append("tls_server_name = \(Self.quoted(name))") }
        if authorities != nil, connection.addsSystemAuthorities { lines.append("ca_certs_system = true") }
        return lines
    }

    /// A JSON string is also a TOML string.
    package static func quoted(_ text: String) -> String { (try? Output.compact(text)) ?? "" }

    /// - Parameter base: supplies the label and the proxy.
    package func connect(with key: Secret, base: Configuration.Slot, _ options: ConnectionOptions) throws
        -> any KeyManager
    {
        try connection.target(key: key, proxy: base.proxy, label: base.label).connect(options)
    }
}
