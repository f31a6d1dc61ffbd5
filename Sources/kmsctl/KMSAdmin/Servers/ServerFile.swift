// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSClient
import KMSConfiguration
import KMSSupport
import KMSTransport

/// The TOML file that `kmsctl server add` writes and `kmsctl nginx adopt` reads.
package struct ServerFile {
    package let name: String
    package var connection: SavedConnection
    package let apiKey: Secret
    /// The credential that can import keys; nil in a used file, which has only the digest of `apiKey`.
    package let setupKey: Secret?
    /// The file that it was read from.
    package private(set) var path: String?
    /// Whether every user can read its credentials.
    package private(set) var isExposed: Bool = false

    private static var digestName: String { "used_api_key_sha256" }

    package var endpoints: [String] { connection.endpoints }
    /// The CA certificates as PEM; nil for the system's trust store.
    package var authorities: [UInt8]? { connection.authorities.map { Array($0.utf8) } }

    init(name: String, connection: SavedConnection, apiKey: Secret, setupKey: Secret) {
        self.name = name
        self.connection = connection
        self.apiKey = apiKey
        self.setupKey = setupKey
    }

    private static func failure(_ path: String, _ problem: String) -> CommandFailure {
        CommandFailure(
            .input, "\(path) is not a complete server file: \(problem)",
            remedy: "Use the file that `kmsctl server add NAME` writes on the administrator's machine.")
    }

    private static func read(_ path: String) throws -> (root: ConfigurationDocument.Table, isWorldReadable: Bool) {
        var file = try InputFile.read(path, what: "the server file")
        defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        do { return (try ConfigurationDocument(file).root, file.isWorldReadable) } catch {
            throw failure(path, error.line > 0 ? "line \(error.line) is not TOML" : error.reason)
        }
    }

    /// Whether the path has a file for this server, used or not.
    package static func exists(at path: String, for server: String) -> Bool {
        guard let root = try? read(path).root, case .text(server)? = root["server"]?.value else { return false }
        return root["setup_api_key"] != nil || root[digestName] != nil
    }

    /// - Parameter installedKeys: this machine's credentials, among which a used file finds its own.
    package init(path: String, installedKeys: [Secret] = []) throws {
        func failure(_ problem: String) -> CommandFailure { Self.failure(path, problem) }
        let (root, isWorldReadable) = try Self.read(path)
        self.path = path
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
        if let digest = try? text(Self.digestName) {
            guard let installed = try installedKeys.first(where: { try Self.digest(of: $0) == digest }) else {
                throw CommandFailure(
                    .input,
                    "\(path) has been used, so it holds no credential, and this machine does not have that credential",
                    remedy:
                        "As the administrator, create a new file with `kmsctl server add \(try text("server").shellWord)`."
                        + " Another machine needs its own name.")
            }
            (apiKey, setupKey) = (installed, nil)
        } else {
            (apiKey, setupKey) = (try credential("api_key"), try credential("setup_api_key"))
        }
        guard case .texts(let urls)? = root["endpoints"]?.value, case let valid = urls.compactMap(found.endpoint),
            valid.count == urls.count, !valid.isEmpty
        else { throw failure("it has no valid endpoints") }
        found.endpoints = valid
        found.authorities = try? text("ca_certs")
        found.serverName = try? text("tls_server_name")
        if case .texts(let pins)? = root["pinned_public_keys"]?.value { found.pins = pins }
        if case .boolean(true)? = root["ca_certs_system"]?.value { found.addsSystemAuthorities = true }
        connection = found
        isExposed = isWorldReadable && setupKey != nil
    }

    private static func digest(of key: Secret) throws -> String {
        var bytes: [UInt8] = key.withBytes { Array($0) }
        defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        return try bytes.sha256
    }

    private func text(below comment: String) -> String {
        "\(comment)\nserver = \(Self.quoted(name))\n" + connection.text
    }

    /// The credentials come last, so a truncated file is rejected.
    package var content: Secret {
        let head = text(
            below: "# This file contains credentials. Use it with `kmsctl nginx adopt`, and then delete it.")
        return Secret(joining: [
            Secret(head + "api_key = \""), apiKey, Secret("\"\nsetup_api_key = \""), setupKey ?? Secret(""),
            Secret("\"\n"),
        ])
    }

    /// Removes the credentials from the file on disk. It writes in place, so that every link to the file loses them.
    ///
    /// - Returns: false if it came through a pipe.
    package func removeCredentials() throws -> Bool {
        guard setupKey != nil else { return true }
        var status: stat = stat()
        guard let path, path != "-" else { return false }
        guard stat(path, &status) == 0 else { throw PrivateFile.failure(path) }
        guard status.st_mode & S_IFMT == S_IFREG else { return false }
        // Root could write it anyway.
        guard status.st_mode & 0o222 != 0 else { throw CommandFailure(.input, "\(path) is read-only") }
        let descriptor: CInt = open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)
        guard descriptor >= 0 else { throw PrivateFile.failure(path) }
        defer { close(descriptor) }
        guard let opened = try? ServerFile(path: "/proc/self/fd/\(descriptor)"), opened.setupKey == setupKey else {
            throw CommandFailure(.input, "\(path) has changed since it was read")
        }
        let used: String =
            opened.text(
                below: "# `kmsctl nginx adopt` has used this file, and has removed its credentials. You can delete it.")
            + "\(Self.digestName) = \"\(try Self.digest(of: apiKey))\"\n"
        guard writeAll(used.utf8, to: descriptor), ftruncate(descriptor, off_t(used.utf8.count)) == 0,
            fsync(descriptor) == 0
        else { throw PrivateFile.failure(path) }
        return true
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

    package var settings: [String] { connection.settings }

    /// A JSON string is also a TOML string.
    package static func quoted(_ text: String) -> String { (try? Output.compact(text)) ?? "" }

    package func connectToImport(base: Configuration.Slot, _ options: ConnectionOptions) throws -> any KeyManager {
        guard let setupKey else { throw CommandFailure(.unauthenticated, "the server file has been used") }
        return try connect(with: setupKey, base: base, options)
    }

    /// - Parameter base: supplies the label and the proxy.
    package func connect(with key: Secret, base: Configuration.Slot, _ options: ConnectionOptions) throws
        -> any KeyManager
    {
        try connection.target(key: key, proxy: base.proxy, label: base.label).connect(options)
    }
}
