// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSFleet
import KMSSupport
import KMSTransport

/// The KMS of an adoption: that of a server file, or a configured slot.
package struct ServerAccess {
    package let slot: Configuration.Slot
    package let endpoint: String
    /// The session of the credential that NGINX will use, and that of the one that imports.
    package let signing: SharedSession
    package let importing: SharedSession
    package let file: ServerFile?
    /// The options for the other slots.
    package let options: ConnectionOptions
    /// Nil if the module has this connection already.
    package private(set) var settings: ModuleSettings?

    /// Whether the operator has given a second credential that still works.
    package var hasImportCredential: Bool { importing !== signing && (try? importing.get()) != nil }

    /// With sessions that the caller opens. The module's settings stay as they are.
    package init(
        slot: Configuration.Slot, file: ServerFile?, signing: SharedSession, importing: SharedSession,
        _ options: ConnectionOptions
    ) {
        self.slot = slot
        self.file = file
        self.signing = signing
        self.importing = importing
        self.options = options
        endpoint = slot.endpoints.first ?? ""
    }

    /// `--api-key-file` applies only to the imports.
    package init(_ options: ConnectionOptions) throws {
        guard try ModuleSettings.load().slots.contains(where: { !$0.endpoints.isEmpty }) else {
            throw CommandFailure(
                .input, "no KMS is configured on this machine",
                remedy: "Specify the file from `kmsctl server add`, or configure a slot in \(ModuleSettings.path).")
        }
        var own = options
        own.apiKeyFile = nil
        let target = try own.target(for: .module)
        self.options = own
        slot = target.slot
        endpoint = target.endpoint.text
        file = nil
        signing = SharedSession { try target.connect(options) }
        importing = options.apiKeyFile == nil ? signing : SharedSession { try options.connect(for: .module) }
    }

    /// - Parameter earlier: what an earlier server file has installed.
    package init(_ file: ServerFile, after earlier: ModuleSettings.Record?, _ options: ConnectionOptions) throws {
        let mayBeClone = earlier.map { $0.host != ServerReport.hostName } ?? false
        let (slot, change) = try ModuleSettings.compare(file, options, mayBeClone: mayBeClone)
        try self.init(file, slot: slot, options)
        settings = change
    }

    /// - Parameter configured: the slot that has the file's connection, or will get it.
    package init(_ file: ServerFile, slot configured: Configuration.Slot, _ options: ConnectionOptions) throws {
        var slot = file.hasBackendSettings(of: configured) ? configured : try file.connection.slot()
        slot.label = configured.label
        slot.proxy = configured.proxy
        self.options = options
        self.slot = slot
        self.file = file
        endpoint = file.endpoints[0]
        func session(_ rejection: String, _ connect: @escaping () throws -> any KeyManager) -> SharedSession {
            SharedSession {
                do {
                    return try connect()
                } catch var failure as CommandFailure {
                    let command = "`kmsctl server add \(file.name.shellWord)`"
                    if failure.code == .unauthenticated {
                        failure.message = rejection
                        failure.remedy = "Create a new file with \(command)."
                    }
                    if failure.code == .unreachable {
                        let check =
                            failure.remedy.flatMap { $0.contains("tls.names") ? $0 : nil } ?? "Check that the KMS runs."
                        failure.remedy =
                            "\(check) If the KMS has another address or CA, repeat \(command) with --server-endpoint."
                    }
                    throw failure
                }
            }
        }
        signing = session("the KMS rejects the server file's API key") { [slot] in
            try file.connect(with: file.apiKey, base: slot, options)
        }
        importing = session("the server file can no longer import keys: it was used, replaced or has expired") {
            [slot] in
            try file.connectToImport(base: slot, options)
        }
    }

    /// Reads a server file. A used one takes its credential from this machine, so that a command can be repeated.
    package static func readFile(_ path: String) throws -> ServerFile {
        let file: ServerFile = try ServerFile(path: path, installedKeys: ModuleSettings.installedKeys)
        if file.isExposed { SecretInput.warnAboutMode(path) }
        return file
    }

    /// Ends the server file's permission to import, removes its credentials, and returns what the operator should know.
    package func retireFile() throws -> String? {
        guard let file else { return nil }
        var imports: String = "The server file can no longer import keys."
        var command: String = ""
        do {
            try importing.get().endImports()
        } catch let failure as CommandFailure where failure.isRefusal {
            imports = "This KMS lets the server file import keys until it expires."
            command =
                " Run on the administrator's machine: kmsctl app delete \(ServerApps.setupName(of: file.name).shellWord)"
        } catch let failure as CommandFailure where failure.code == .unauthenticated {}
        return "\(imports) \(removeCredentials(from: file))\(command)"
    }

    private func removeCredentials(from file: ServerFile) -> String {
        let kept: String = "It still has this server's API key, so delete every copy."
        do {
            // A run that had nothing to install leaves the only copy of the API key alone.
            guard ModuleSettings.installedKeys.contains(file.apiKey), try file.removeCredentials() else { return kept }
            return "Its credentials have been removed. Delete any other copy of it."
        } catch {
            return "\(kept) Adopt could not remove the key: \(CommandFailure(error).message)."
        }
    }
}
