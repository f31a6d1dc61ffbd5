// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSClient
import KMSNginx
import KMSSupport
import KMSTransport

/// The KMS of an adoption: that of a server file, or a configured slot.
package struct ServerAccess {
    let slot: Configuration.Slot
    let endpoint: String
    /// The session of the credential that NGINX will use, and that of the one that imports.
    let signing: SharedSession
    let importing: SharedSession
    let file: ServerFile?
    /// Nil if the module is configured already.
    private(set) var missingSettings: SiteList.Connection?

    private static var settingsFile: String {
        Target.absolute(
            Configuration.pathVariables.compactMap(Environment.value).first ?? Configuration.defaultPaths[0])
    }
    private static var keyFile: String { Path.parent(of: settingsFile) + "/api-key" }
    private static var caFile: String { Path.parent(of: settingsFile) + "/ca.pem" }

    /// `--api-key-file` applies only to the imports.
    package init(_ options: ConnectionOptions) throws {
        guard try Self.configuration().slots.contains(where: { !$0.endpoints.isEmpty }) else {
            throw CommandFailure(
                .input, "no KMS is configured on this machine",
                remedy: "Specify the file from `kmsctl server add`, or configure a slot in \(Self.settingsFile).")
        }
        var own = options
        own.apiKeyFile = nil
        let target = try own.target(for: .module)
        (slot, endpoint, file) = (target.slot, target.endpoint.text, nil)
        signing = SharedSession { try target.connect(options) }
        importing = options.apiKeyFile == nil ? signing : SharedSession { try options.connect(for: .module) }
    }

    package init(_ file: ServerFile, _ options: ConnectionOptions) throws {
        let configuration = try Self.configuration()
        let own = configuration.slots.first { $0.apiKey == file.apiKey && !$0.endpoints.isEmpty }
        let slot = own ?? configuration.slots[0]
        (self.slot, self.file, endpoint) = (slot, file, file.endpoints[0])
        func session(_ key: Secret, _ rejection: String) -> SharedSession {
            SharedSession {
                do {
                    return try file.connect(with: key, base: slot, options)
                } catch var failure as CommandFailure {
                    let command = "`kmsctl server add \(file.name.shellWord)`"
                    if failure.code == .unauthenticated {
                        (failure.message, failure.remedy) = (rejection, "Create a new file with \(command).")
                    }
                    if failure.code == .unreachable {
                        failure.remedy =
                            "Check that the KMS runs. If it has another address or CA, repeat \(command) with --server-endpoint."
                    }
                    throw failure
                }
            }
        }
        signing = session(file.apiKey, "the KMS rejects the server file's API key")
        importing = session(
            file.setupKey, "the server file can no longer import keys: it was used, replaced or has expired")
        if own == nil { missingSettings = try settings(for: file, configuration) }
    }

    private static func configuration() throws -> Configuration {
        do {
            return try Configuration.load(in: try? ToolContext.get()) { name in
                Environment.value(name).flatMap {
                    Configuration.pathVariables.contains(name) && !PrivateFile.exists($0) ? nil : $0
                }
            }
        } catch {
            throw CommandFailure(.input, error.description)
        }
    }

    private func settings(for file: ServerFile, _ configuration: Configuration) throws -> SiteList.Connection {
        let isCompatible =
            slot.endpoints.isEmpty
            || (slot.endpoints == file.endpoints && Target.absolute(configuration.source) == Self.settingsFile)
        guard configuration.slots.count == 1, slot.hasFortanixAPI, slot.credential == nil, isCompatible else {
            throw CommandFailure(
                .input,
                "this machine has another KMS or API key than the file for \"\(file.name)\" (see \(configuration.source))",
                remedy:
                    "Use this server's own file, or omit the file. To switch to this one, put its api_key into \(Self.keyFile), and reload NGINX."
            )
        }
        var lines = ["# Added by `kmsctl nginx adopt`."] + (slot.endpoints.isEmpty ? file.settings : [])
        var created = try isMissing(Self.keyFile) { try APIKey.file($0) == file.apiKey } ? [Self.keyFile] : []
        if let pem = file.tls.authorities, slot.tls.authorities == nil {
            lines.append("ca_certs_file = \(ServerFile.quoted(Self.caFile))")
            if try isMissing(Self.caFile, isSame: { try KeyFileInput.authorities($0) == pem }) {
                created.append(Self.caFile)
            }
        }
        lines.append("api_key = \(ServerFile.quoted("file:" + Self.keyFile))")
        if !PrivateFile.exists(Self.settingsFile) { created.append(Self.settingsFile) }
        return SiteList.Connection(
            file: Self.settingsFile, text: lines.map { $0 + "\n" }.joined(), createdFiles: created)
    }

    private func isMissing(_ path: String, isSame: (String) throws -> Bool) throws -> Bool {
        guard PrivateFile.exists(path), (try? GivenFile(path: path, limit: 1))?.bytes != [] else { return true }
        guard (try? isSame(path)) != true else { return false }
        throw CommandFailure(
            .input, "\(path) exists, and differs from the server file", remedy: "If nothing uses it, move it away.")
    }

    func configureModule(in transaction: Transaction) throws {
        guard let file, let settings = missingSettings else { return }
        try transaction.makeDirectory(Path.parent(of: settings.file))
        if settings.createdFiles.contains(Self.keyFile) {
            unlink(Self.keyFile)
            try PrivateFile.create(Self.keyFile, with: file.apiKey)
            transaction.onFailure { unlink(Self.keyFile) }
        }
        if settings.createdFiles.contains(Self.caFile) {
            try transaction.write(file.tls.authorities ?? [], to: Self.caFile)
        }
        // Top-level settings must precede any table.
        try transaction.write(
            settings.text.utf8 + ((try? GivenFile(path: settings.file).bytes) ?? []), to: settings.file)
        _ = try Self.configuration()
    }

    /// Ends the server file's permission to import, and returns what the operator should know.
    func revokeImport() throws -> String? {
        guard let file else { return nil }
        do {
            guard let client = try importing.get() as? AdminClient, let id = client.appID else { return nil }
            try client.send(
                .delete, "/sys/v1/apps/\(AdminClient.escaped(id))",
                doing: "revoking the server file's permission to import")
        } catch let failure as CommandFailure where failure.isRefusal {
            return
                "This KMS lets the server file import keys until it expires. Delete the file, and run on the administrator's machine: kmsctl app delete \(ServerApps.setupName(of: file.name).shellWord)"
        } catch let failure as CommandFailure where failure.code == .unauthenticated {}
        return "The server file can no longer import keys. It still has this server's API key, so delete every copy."
    }
}
