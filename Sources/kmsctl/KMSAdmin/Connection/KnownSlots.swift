// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport
import KMSTransport

/// The KMSs that a command could use: the configured slots, and then the one of the administrator's variables.
///
/// They are read without secrets.
struct KnownSlots {
    private(set) var all: [Configuration.Slot]
    let configuredCount: Int
    /// Why the administrator's variables describe no slot.
    private(set) var variablesFailure: CommandFailure?
    /// The file of --api-key-file, if it takes the place of the configuration.
    private(set) var settingsFile: String?

    var first: Configuration.Slot { all[0] }
    var administrator: Configuration.Slot? { all.dropFirst(configuredCount).first }

    /// - Parameters:
    ///   - hasAddress: whether the command knows its KMS without the configuration.
    ///   - keyFile: a credential's file, which may have the settings of its own KMS.
    init(for need: Need, hasAddress: Bool, keyFile: String? = nil) throws {
        settingsFile = keyFile.flatMap { Self.namesOtherKMS($0) ? $0 : nil }
        do {
            let configuration = try Self.load(.nothing, from: settingsFile)
            all = configuration.slots
            if !need.isDiagnosis { configuration.warnings.forEach(Output.noteOnce) }
        } catch {
            guard hasAddress, !Self.configurationRestrictsTrust else { throw CommandFailure(.input, error.description) }
            Output.noteOnce("the configuration is not used: \(error.description)")
            var slot = Configuration.Slot()
            slot.proxy = ProxySettings.fromEnvironment()
            all = [slot]
        }
        configuredCount = all.count
        do {
            guard need.acceptsAdministrator, var own = try Self.loadAdministrator(.nothing) else { return }
            if all.contains(where: { $0.label == own.label }) { own.label = "administrator" }
            all.append(own)
        } catch {
            // A command for another KMS must not fail because of these variables.
            variablesFailure = CommandFailure(.input, error.description)
        }
    }

    func isConfigured(_ choice: SlotChoice) -> Bool { choice.index < configuredCount }

    /// No module has the administrator's slot. A web server has that cluster in its first slot.
    func tokens(of choice: SlotChoice, at endpoints: [String]) -> [Configuration.Slot] {
        let configured = all.prefix(configuredCount).filter { $0.endpoints.contains(where: endpoints.contains) }
        guard isConfigured(choice) else { return configured.isEmpty ? [first] : configured }
        let own = all[choice.index]
        return [own] + configured.filter { $0.label != own.label }
    }

    static func loadAdministrator(_ secrets: Configuration.Secrets) throws(ConfigurationError)
        -> Configuration.Slot?
    {
        try .ofAdministrator(reading: secrets, in: try? ToolContext.get(), environment: Environment.value)
    }

    static func load(_ secrets: Configuration.Secrets, from file: String? = nil) throws(ConfigurationError)
        -> Configuration
    {
        try Configuration.load(reading: secrets, in: try? ToolContext.get()) { name in
            if let file, name == Configuration.pathVariables[0] { return Target.absolute(file) }
            return Environment.value(name)
        }
    }

    /// Whether this is a settings file whose endpoint the first slot lacks. A pipe can be read only once.
    private static func namesOtherKMS(_ file: String) -> Bool {
        guard APIKey.isRegularFile(file),
            let endpoint = (try? load(.nothing, from: file))?.slots.first?.endpoints.first
        else { return false }
        return (try? load(.nothing))?.slots.first?.endpoints.contains(endpoint) != true
    }

    /// Whether the administrator's variables name a node that the file lists for the first slot.
    static var shellNamesConfiguredNode: Bool {
        let variables = Configuration.Slot.clusterVariables
        let file = try? Configuration.load(reading: .nothing, in: try? ToolContext.get()) {
            variables.contains($0) ? nil : Environment.value($0)
        }
        guard let address = variables.compactMap(Environment.value).first, let node = try? EndpointURL(address) else {
            return false
        }
        return file?.slots.first?.endpoints.contains(node.text) == true
    }

    /// Whether a configuration that cannot be loaded has settings without which a command would trust more servers.
    private static var configurationRestrictsTrust: Bool {
        let paths = Configuration.pathVariables.compactMap(Environment.value).first.map { [$0] }
        return (paths ?? Configuration.defaultPaths).contains { path in
            guard var file = try? GivenFile(path: path) else { return false }
            return Secret(copying: &file.bytes).withBytes { bytes in
                bytes.split(separator: UInt8(ascii: "\n")).contains { line in
                    // Without zero bytes, UTF-16 matches too.
                    let key = line.lazy.filter { $0 != 0 }.prefix { !"#=".utf8.contains($0) }
                    let name = String(decoding: key, as: UTF8.self)
                    return name.contains("pinned_public_keys") || name.contains("min_tls_version")
                }
            }
        }
    }
}
