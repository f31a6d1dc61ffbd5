// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSConfiguration
import KMSSupport
import KMSTransport

/// The TOML file that `kmsctl server add` writes and `kmsctl nginx adopt` reads.
package struct ServerFile {
    package let name: String
    package var endpoints: [String]
    package private(set) var tls: TLSOptions = TLSOptions()
    package let apiKey: Secret
    /// The API key of the app that can import keys.
    package let setupKey: Secret

    package init(name: String, slot: Configuration.Slot, apiKey: Secret, setupKey: Secret) {
        (self.name, endpoints, self.apiKey, self.setupKey) = (name, slot.endpoints, apiKey, setupKey)
        (tls.authorities, tls.pins, tls.serverName) = (slot.tls.authorities, slot.tls.pins, slot.tls.serverName)
        tls.addsSystemAuthorities = slot.tls.addsSystemAuthorities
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
        func credential(_ key: String) throws -> Secret {
            guard let found = try? FortanixCredential(Secret(text(key))) else {
                throw failure("it has no valid \(key)")
            }
            return found.key
        }
        (name, apiKey, setupKey) = try (text("server"), credential("api_key"), credential("setup_api_key"))
        guard case .texts(let urls)? = root["endpoints"]?.value,
            let valid = try? urls.map({ try EndpointURL($0).text }), !valid.isEmpty
        else { throw failure("it has no valid endpoints") }
        endpoints = valid
        tls.authorities = try? Array(text("ca_certs").utf8)
        tls.serverName = try? text("tls_server_name")
        if case .texts(let pins)? = root["pinned_public_keys"]?.value { tls.pins = pins }
        if case .boolean(true)? = root["ca_certs_system"]?.value { tls.addsSystemAuthorities = true }
        if file.isWorldReadable { SecretInput.warnAboutMode(path) }
    }

    /// The credentials come last, so a truncated file is rejected.
    package var content: Secret {
        var lines = ["# This file contains credentials. Use it with `kmsctl nginx adopt`, and then delete it."]
        lines += ["server = \(Self.quoted(name))"] + settings
        if let pem = tls.authorities {
            lines.append("ca_certs = \"\"\"\n\(String(decoding: pem, as: UTF8.self))\"\"\"")
        }
        return Secret(joining: [
            Secret(lines.joined(separator: "\n") + "\napi_key = \""), apiKey, Secret("\"\nsetup_api_key = \""),
            setupKey, Secret("\"\n"),
        ])
    }

    package func isForSameApp(as key: Secret?) -> Bool {
        guard let other = try? key.map(FortanixCredential.init) else { return false }
        return (try? FortanixCredential(apiKey))?.encodedAppID == other.encodedAppID
    }

    /// The names that `settings` can have.
    package static var settingNames: [String] {
        ["endpoints", "endpoint_choice", "pinned_public_keys", "tls_server_name", "ca_certs_system"]
    }

    /// The lines of kms-pkcs11.conf, except for CA and credential.
    package var settings: [String] {
        func list(_ texts: [String]) -> String { "[\(texts.map(Self.quoted).joined(separator: ", "))]" }
        var lines = ["endpoints = \(list(endpoints))"]
        if endpoints.count > 1 { lines.append("endpoint_choice = \"first_healthy\"") }
        if !tls.pins.isEmpty { lines.append("pinned_public_keys = \(list(tls.pins))") }
        if let name = tls.serverName { lines.append("tls_server_name = \(Self.quoted(name))") }
        if tls.authorities != nil, tls.addsSystemAuthorities { lines.append("ca_certs_system = true") }
        return lines
    }

    /// A JSON string is also a TOML string.
    package static func quoted(_ text: String) -> String { (try? Output.compact(text)) ?? "" }

    /// Logs in at the first endpoint, because an import on a standby would be lost.
    ///
    /// - Parameter base: supplies the label and the proxy.
    package func connect(with key: Secret, base: Configuration.Slot, _ options: ConnectionOptions) throws -> AdminClient
    {
        var slot = Configuration.Slot()
        (slot.label, slot.proxy, slot.tls, slot.endpoints) = (base.label, base.proxy, tls, Array(endpoints.prefix(1)))
        let target = Target(
            slot: slot, endpoint: try EndpointURL(endpoints.first ?? ""), credential: .app(key), caFile: nil,
            primaryEndpoint: nil,
            tokens: [slot], configuredSlotCount: 1)
        return try AdminClient.connect(to: target, options)
    }
}
