// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSFleet
import KMSSupport

/// What `renewer setup` saves for one group.
package struct RenewerSettings: Codable, Equatable {
    package var group: String
    /// Nil if the KMS has no groups.
    package var groupID: String?
    package var connection: SavedConnection
    /// The module's slot whose settings and credential it uses; nil if it has its own API key.
    package var slot: String?
    /// Nil if it only issues with CAs in the KMS.
    package var email: String?
    package var acmeServer: String
    package var httpPort: UInt16
    package var legoOptions: [String]
    /// The variables with which the setup reached the CA and the KMS.
    package var variables: [String: String]
    /// The thumbprint of the ACME account.
    package var account: String
    /// The accounts that it has replaced, the newest first. They only revoke their certificates.
    var formerAccounts: [String]
    /// When the account was generated, in seconds since 1970.
    var accountTime: Int64?
    /// Without reports, the seconds after which every web server has synced; nil for the default.
    package var syncWait: Int64?
    package var importedKeys: ImportedKeyPolicy?
    /// Whether the setup has enabled the timer. Otherwise cron may do its job.
    package var usesTimer: Bool?
    /// Whether the chains are in its folder, because the KMS stores none.
    var keepsChains: Bool?

    package var keyPolicy: ImportedKeyPolicy { importedKeys ?? ImportedKeyPolicy(.keep) }
}

/// One group's directory on the renewer's machine. It has the settings, the API key, the accounts and the renewals' state.
package struct RenewerFolder {
    package let path: String

    package static var defaultDirectory: String { "/var/lib/kms-renewer" }
    private static var prefix: String { "group-" }

    private var settingsFile: String { path + "/renewer.json" }
    private var keyFile: String { path + "/api-key" }
    /// lego writes its HTTP challenges here. Nothing serves them, because the web servers compute the same text.
    package var webroot: String { path + "/webroot" }

    var grants: String { path + "/grants" }
    package var chains: String { path + "/chains" }

    private init(path: String) { self.path = path }

    /// The group's folder, which need not exist.
    init(group: String, id: String?, state: String?) throws {
        let name: String = "\(Self.prefix)\(HostName.keyName(for: group))-\(try RenewalState.digest([group]).prefix(8))"
        let renamed: RenewerFolder? = try Self.all(in: state).first { id != nil && (try? $0.settings())?.groupID == id }
        path = renamed?.path ?? Self.directory(state) + "/" + name
    }

    package static func directory(_ state: String?) -> String { Target.absolute(state ?? defaultDirectory) }

    /// The folders of all groups that are set up. There are none for a user who cannot read them.
    package static func all(in state: String?) throws -> [RenewerFolder] {
        let directory: String = directory(state)
        let names: [String]
        do {
            names = try GivenFile.names(inFolder: directory)
        } catch {
            if error.code == ENOENT || (error.isPermission && geteuid() != 0) { return [] }
            throw CommandFailure(
                .input, "cannot read \(directory): \(error.reason)", remedy: "Repair that directory, or check --state.")
        }
        return names.sorted().filter { $0.hasPrefix(prefix) }
            .map { RenewerFolder(path: "\(directory)/\($0)") }.filter(\.isSetUp)
    }

    /// A folder that has lost its settings counts too, so that its failure shows.
    var isSetUp: Bool { Path.isTaken(settingsFile) || Path.isTaken(keyFile) }

    package func settings() throws -> RenewerSettings {
        let bytes = try Path.isTaken(settingsFile) ? InputFile.text(settingsFile, what: "the renewer's settings") : []
        guard let settings = try? JSONDecoder().decode(RenewerSettings.self, from: Data(bytes)) else {
            throw CommandFailure(
                .input, "\(settingsFile) is damaged or missing",
                remedy: "Run `kmsctl renewer setup --group GROUP --acme-email ADDRESS` again, with all its options.")
        }
        return settings
    }

    /// Returns whether they were different.
    package func save(_ new: RenewerSettings) throws -> Bool {
        guard new != (try? settings()) else { return false }
        let encoder: JSONEncoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .prettyPrinted, .withoutEscapingSlashes]
        try PrivateFile.replace(settingsFile, with: Array(encoder.encode(new)) + "\n".utf8, mode: 0o600)
        return true
    }

    package func apiKey() throws -> Secret {
        do {
            return try APIKey.credential(inFile: keyFile)
        } catch var failure as CommandFailure {
            failure.remedy =
                "Run `kmsctl renewer setup --group \((try? settings())?.group.shellWord ?? "GROUP")` again."
            throw failure
        }
    }

    /// Returns whether it was different.
    package func save(apiKey new: Secret) throws -> Bool {
        guard new != (try? apiKey()) else { return false }
        var bytes: [UInt8] = new.withBytes { Array($0) }
        defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        try PrivateFile.replace(keyFile, with: bytes, mode: 0o600)
        return true
    }

    /// Whether the account's key is here, and intact.
    func hasAccount(_ thumbprint: String) -> Bool {
        (try? ACMEAccount(keyFile: LegoAccounts(state: path).importedKey(thumbprint)))?.id == thumbprint
    }

    /// Renewals take the same lock.
    package func whileLocked<Value>(_ body: () throws -> Value) throws -> Value {
        try PrivateFile.makeFolder(of: webroot + "/.")
        return try DirectoryLock.holding(path, isInherited: false, body)
    }

    /// Deletes only what kmsctl has created.
    package func remove() throws {
        let own: [String] = [keyFile, grants, path + "/accounts", path + "/kmsctl-renew", webroot, settingsFile]
        try whileLocked {
            for file in own + [path + "/.kmsctl.lock"] where Path.isTaken(file) {
                guard (try? FileManager.default.removeItem(atPath: file)) != nil else {
                    throw PrivateFile.failure(file)
                }
            }
        }
        rmdir(path)
    }
}
