// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSFleet
import KMSHealth
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// What a program's sites share: the provider's and the module's settings, the variables, and the credentials.
struct ProgramFiles {
    private typealias File = (path: String, content: Secret, access: FileAccess)

    static var marker: String { "# Written by kmsctl, for `kmsctl service`. Each sync overwrites this file.\n" }

    /// Any of its services.
    private let service: Service
    private let settings: SharedSettings
    private let state: ProgramState

    init(_ service: Service, _ settings: SharedSettings, _ state: ProgramState) {
        self.service = service
        self.settings = settings
        self.state = state
    }

    var settingsFile: String { service.settingsFile }

    /// The slots for which it has a credential.
    private var credentials: [(slot: SharedSettings.Slot, credential: ProgramState.Credential)] {
        settings.slots.compactMap { slot in state.credentials[slot.fileName].map { (slot, $0) } }
    }

    private func path(of slot: SharedSettings.Slot) -> String { "\(service.folder)/\(slot.fileName)" }

    // MARK: Writing

    /// - Parameter contents: those of the credentials' files, by path.
    private func files(with contents: [String: Secret]) throws -> [File] {
        let account = try service.account
        let (text, hasSecret) = try settings.text(
            in: service.folder, for: credentials.map { ($0.slot, $0.credential.source) })
        // A child of the program inherits the variables, and may run as another user.
        let own: [File] = [
            (service.opensslFile, Secret(try opensslConfiguration()), .everybody),
            (settingsFile, Secret(Self.marker + text), hasSecret ? .user(account.user) : .group(account.group)),
        ]
        // The settings name the credentials, so those come first.
        return contents.sorted { $0.key < $1.key }.map { ($0.key, $0.value, .user(account.user)) } + own
    }

    /// The files that are missing, or have other content.
    func outdated(with contents: [String: Secret]) -> [String] {
        ((try? files(with: contents)) ?? []).filter { Secret.content(of: $0.path) != $0.content }.map(\.path)
    }

    func write(with contents: [String: Secret]) throws {
        try writeDropIn()
        for file in try files(with: contents) {
            if Secret.content(of: file.path) != file.content { try file.access.write(file.content, to: file.path) }
            try file.access.apply(to: file.path)
        }
    }

    func deleteOtherCredentials() throws {
        for name in try GivenFile.names(inFolder: service.folder) where name.hasPrefix(SharedSettings.Slot.filePrefix) {
            guard !name.contains("."), state.credentials[name] == nil else { continue }
            _ = try PrivateFile.remove("\(service.folder)/\(name)")
        }
    }

    private func opensslConfiguration() throws -> String {
        let system = OpenSSLConfiguration.systemPath.flatMap(Path.resolved).map { ".include \($0)\n" } ?? ""
        // HAProxy allows no new thread after its start.
        let thread = service.program == "haproxy" ? "thread = early\n" : ""
        // The system's main section has one of these names.
        return Self.marker + "openssl_conf = openssl_init\n" + system
            + ["openssl_init", "default_conf", "openssl_def"].map { "[\($0)]\nproviders = provider_sect\n" }.joined()
            + "[provider_sect]\ndefault = default_sect\nkms = kms_sect\n[default_sect]\nactivate = 1\n"
            + "[kms_sect]\nmodule = \(settings.provider)\n\(thread)receipts = \(Receipts.name(for: service.folder))\n"
            + "activate = 1\n"
    }

    private func writeDropIn() throws {
        guard let dropIn = service.dropIn else { return }
        let text = Array(
            (Self.marker + "[Service]\n" + service.variables.map { "Environment=\"\($0)\"\n" }.joined()).utf8)
        guard (try? GivenFile(path: dropIn).bytes) != text else { return }
        let transaction = FileTransaction()
        try transaction.makeDirectory(Path.parent(of: dropIn))
        try transaction.write(text, to: dropIn)
        try Systemd.systemctl("daemon-reload")
    }

    /// Deletes the folder of a program that has no site left.
    ///
    /// - Parameter service: one of its last ones, if that is known.
    static func delete(_ folder: String, of service: Service?) throws {
        if let dropIn = service?.dropIn, service?.hasForeignDropIn == false, try PrivateFile.remove(dropIn) {
            rmdir(Path.parent(of: dropIn))
            try Systemd.systemctl("daemon-reload")
        }
        if PrivateFile.exists(folder) { try FileManager.default.removeItem(atPath: folder) }
        rmdir(Path.parent(of: folder))
    }

    // MARK: Judging

    /// A path that the program's next start would miss, or that has the wrong content or readers.
    func gap() throws -> String? {
        if let dropIn = service.dropIn, !PrivateFile.exists(dropIn) { return dropIn }
        let reader = FileAccess.user(try service.account.user)
        for (slot, credential) in credentials where credential.content != nil {
            let path = path(of: slot)
            guard Secret.content(of: path)?.digest == credential.content, reader.holds(for: path) else { return path }
        }
        return try files(with: [:]).first {
            Secret.content(of: $0.path) != $0.content || !$0.access.holds(for: $0.path)
        }?.path
    }

    /// Whether one comes from a credential that the machine no longer has.
    var hasOldCredential: Bool {
        credentials.contains { slot, credential in credential.source != .own && credential.origin != slot.apiKey?.digest
        }
    }

    /// Where the program has or had more than its own keys.
    var sharingFindings: [Finding] {
        let shared = credentials.compactMap { _, credential -> Finding? in
            guard case .shared(let keys) = credential.source, !keys.isEmpty else { return nil }
            let cause =
                "\(service.program) has this server's credential, which also signs with \(Output.firstFew(keys))"
            let remedy = "Give it one of its own. `\(service.command)` prints how to make that."
            return Finding(.credentialShared, CommandFailure(.input, cause, remedy: remedy))
        }
        let exposed = settings.slots.filter { $0.apiKey?.digest.map(state.exposed.contains) == true }
        return shared + exposed.map { Finding(.credentialShared, $0.exposure(to: service)) }
    }
}

extension Service {
    var opensslFile: String { folder + "/openssl.cnf" }
    var settingsFile: String { folder + "/kms-pkcs11.conf" }
    var variables: [String] { ["OPENSSL_CONF=" + opensslFile, "KMS_PKCS11_CONF=" + settingsFile] }

    /// Nil if the operator has to set the variables.
    var dropIn: String? {
        guard let unit, known?.keepsVariables != false else { return nil }
        return "/etc/systemd/system/\(unit).service.d/kms-pkcs11.conf"
    }

    /// Whether the operator has a file where kmsctl would write the variables.
    var hasForeignDropIn: Bool {
        guard let dropIn, PrivateFile.exists(dropIn) else { return false }
        return (try? GivenFile(path: dropIn).bytes.starts(with: ProgramFiles.marker.utf8)) != true
    }
}

extension Secret {
    /// Nil if the file cannot be read.
    static func content(of path: String) -> Secret? {
        var file = try? GivenFile(path: path)
        return file?.takeContent()
    }

    var digest: String? { withBytes { try? Array($0).sha256 } }
}
