// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Glibc
import KMSAdmin
import KMSClient
import KMSFleet
import KMSSupport
import KMSTransport

/// What a server file changes in the module's configuration: endpoint, CA and credential.
package struct ModuleSettings {
    /// What a server file has added to the module's configuration.
    package struct Record: Codable {
        package let file: String
        package let text: String
        package let createdFiles: [String]
        /// The machine's name at that time. A clone has another one.
        package var host: String?
    }

    private let file: ServerFile
    /// The lines of an earlier adoption, which the new ones replace.
    private let oldLines: [String]
    private var lines: [String] = [Self.marker]
    private var writtenFiles: [String] = []

    package static var path: String {
        Target.absolute(
            Configuration.pathVariables.compactMap(Environment.value).first ?? Configuration.defaultPaths[0])
    }
    package static var keyFile: String { Path.parent(of: path) + "/api-key" }
    /// Where the services have their files.
    package static func serviceFolder(below root: String) -> String { root + Path.parent(of: path) + "/services" }
    private static var caFile: String { Path.parent(of: path) + "/ca.pem" }
    private static var marker: String { "# Added by `kmsctl nginx adopt`." }
    private static var keyLine: String { "api_key = \(ServerFile.quoted("file:" + keyFile))" }
    private static var caLine: String { "ca_certs_file = \(ServerFile.quoted(caFile))" }

    package var isReplacement: Bool { !oldLines.isEmpty }

    package var description: String {
        "The connection to \(file.endpoints[0]) \(isReplacement ? "replaces the one in" : "is added to") \(Self.path)."
    }

    /// What keeps the token's serial number, which follows the first endpoint; nil if the number stays.
    private func serialNumberAdvice() -> String? {
        guard let slot = (try? Self.load())?.slots.first, slot.pinnedSerialNumber == nil,
            let old = slot.endpoints.first, old != file.endpoints[0], file.settings.allSatisfy(lines.contains),
            let context = try? ToolContext.get()
        else { return nil }
        return
            "the token's serial number changes with the endpoint. If a program such as OpenVPN has stored that number,"
            + " add serial_number = \"\(slot.serialNumber(at: old, in: context))\" below api_key in \(Self.path)"
    }

    package var identity: String { "This server is \"\(file.name)\"." }

    /// The record for `--undo`.
    package func record(after earlier: ModuleSettings.Record?) -> ModuleSettings.Record {
        ModuleSettings.Record(
            file: Self.path, text: Self.text(lines),
            createdFiles: ((earlier?.createdFiles ?? []) + writtenFiles).unique, host: ServerReport.hostName
        )
    }

    /// Whether a file or a setting of the adoption is gone. The operator may have changed a value.
    static func hasLostParts(of connection: ModuleSettings.Record) -> Bool {
        !settingNames(inFile: connection.file).isSuperset(of: settingNames(in: connection.text))
            || connection.createdFiles.contains(where: PrivateFile.isMissingOrEmpty)
    }

    private static func settingNames(inFile path: String) -> Set<Substring> {
        settingNames(in: String(decoding: (try? GivenFile(path: path).bytes) ?? [], as: UTF8.self))
    }

    private static func settingNames(in text: String) -> Set<Substring> {
        Set(
            text.split(separator: "\n").filter { !$0.hasPrefix("#") }.compactMap {
                $0.split { " \t=".contains($0) }.first
            })
    }

    /// Whether a server file has written the connection.
    package static var isInstalled: Bool { !installedLines().isEmpty }

    /// - Parameter command: the one that installs the file NAME.kms.
    /// - Parameter isRefused: whether the KMS has refused the credential.
    package static func repairRemedy(with command: String, isRefused: Bool) -> String {
        // A restored KMS has the credential that was replaced, which `server add` would hand out again.
        let removal =
            isRefused
            ? "run `kmsctl app update NAME --enable-login` if its login is disabled. Otherwise run `kmsctl server remove NAME` if the KMS still lists this server. Then "
            : ""
        return "As the administrator, \(removal)run `kmsctl server add NAME --group GROUP`. Move its file here, and run"
            + " `\(command)`."
    }

    /// The credentials that the module has, or would have with its settings intact.
    static var installedKeys: [Secret] {
        let configured: [Secret?] = (try? load())?.slots.map(\.apiKey) ?? []
        return (configured + [try? APIKey.credential(inFile: keyFile)]).compactMap(\.self)
    }

    package static func load() throws -> Configuration {
        // The adoption creates a named file that is missing. The default files must not stand in for it.
        let isNamed = Configuration.pathVariables.contains { Environment.value($0) != nil }
        let defaults = isNamed ? [] : Configuration.defaultPaths
        do {
            return try Configuration.load(in: try? ToolContext.get(), defaultPaths: defaults) { name in
                Environment.value(name).flatMap {
                    Configuration.pathVariables.contains(name) && !PrivateFile.exists($0) ? nil : $0
                }
            }
        } catch {
            throw CommandFailure(.input, error.description)
        }
    }

    /// Compares the file with the installed settings.
    ///
    /// - Parameter mayBeClone: whether the installed credential was not installed under this machine's name.
    /// - Returns: the slot that the file concerns, and the change, if one is needed.
    static func compare(_ file: ServerFile, _ options: ConnectionOptions, mayBeClone: Bool) throws -> (
        slot: Configuration.Slot, change: ModuleSettings?
    ) {
        var change = ModuleSettings(file: file, oldLines: installedLines())
        let namedFiles = change.oldLines.contains(caLine) ? [keyFile, caFile] : [keyFile]
        if change.isReplacement, namedFiles.contains(where: PrivateFile.isMissingOrEmpty) {
            // The configuration cannot be loaded without them.
            change.replace(endpoints: change.ownsEndpoints, ca: namedFiles.contains(caFile))
            return (Configuration.Slot(), change)
        }
        if change.isReplacement, (try? load()) == nil {
            // One of these lines can be lost. The installation reports any other error.
            change.replace(endpoints: true, ca: true)
            return (Configuration.Slot(), change)
        }
        let configuration = try load()
        let own = configuration.slots.first { $0.apiKey == file.apiKey && !$0.endpoints.isEmpty }
        let slot = own ?? configuration.slots[0]
        func loginFailure() -> CommandFailure? {
            do { _ = try SharedSession(slot: slot.label, options).get() } catch { return CommandFailure(error) }
            return nil
        }
        let listsEndpoints = file.endpoints.allSatisfy(slot.endpoints.contains)
        let hasEndpoints = listsEndpoints && file.hasBackendSettings(of: slot) && !change.lacksBackendSetting
        let hasCA = file.authorities.map { (slot.tls.authorities ?? []).firstRange(of: $0) != nil } ?? true
        if own != nil, hasEndpoints, hasCA { return (slot, nil) }
        let ownsCA = namedFiles.contains(caFile) || slot.tls.authorities == nil
        let canReplace =
            change.isReplacement && FallbackSettings.isOnlyOtherSlot(in: configuration)
            && (hasEndpoints || change.ownsEndpoints || slot.endpoints.isEmpty)
            && (hasCA || ownsCA)
        // A credential that works is given up only by a clone, for an unused file that sees all of its keys.
        if canReplace,
            file.isForSameApp(as: slot.apiKey) || loginFailure() != nil
                || (mayBeClone && canSucceed(file, slot, options))
        {
            change.replace(endpoints: !hasEndpoints, ca: !hasCA)
            return (slot, change)
        }
        guard own != nil else {
            try change.add(to: slot, of: configuration)
            return (slot, change)
        }
        // On kmsd's machine, the administrator logs in with the name that other servers use.
        let isLocalName = slot.endpoints.allSatisfy(Target.isLoopback) && !Target.isLoopback(file.endpoints[0])
        let difference =
            slot.endpoints.contains(file.endpoints[0]) || isLocalName
            ? loginFailure()?.message : "it lacks the endpoint \(file.endpoints[0])"
        guard let difference else { return (slot, nil) }
        throw CommandFailure(
            .input, "\(configuration.source) differs from the server file: \(difference)",
            remedy:
                "kmsctl did not write those settings. Copy endpoint and CA from the server file, and restart NGINX. Or repeat `kmsctl server add` with --server-endpoint."
        )
    }

    /// The change to the file's KMS; nil if the first slot has that connection already.
    package static func move(to file: ServerFile, in configuration: Configuration) throws -> ModuleSettings? {
        var change = ModuleSettings(file: file, oldLines: installedLines())
        let slot = configuration.slots[0]
        if slot.apiKey == file.apiKey, file.hasBackendSettings(of: slot) { return nil }
        if !change.isReplacement, (try? GivenFile(path: path).bytes)?.firstRange(of: marker.utf8) != nil {
            throw CommandFailure(
                .input, "\(path) has other lines above or among those that kmsctl has written",
                remedy: "Move your lines below api_key, or follow \"Servers without a server file\" in migration.md.")
        }
        guard change.ownsEndpoints, FallbackSettings.isOnlyOtherSlot(in: configuration) else {
            throw CommandFailure(
                .input, "kmsctl did not write the connection in \(configuration.source)",
                remedy: "Follow \"Servers without a server file\" in migration.md.")
        }
        change.replace(endpoints: true, ca: true)
        return change
    }

    private static func canSucceed(_ file: ServerFile, _ slot: Configuration.Slot, _ options: ConnectionOptions) -> Bool
    {
        guard (try? file.connectToImport(base: slot, options).close()) != nil,
            let old = try? options.asModule(slot: slot.label).connect(for: .module).closing({ try $0.inventory() }),
            let new = try? file.connect(with: file.apiKey, base: slot, options).closing({ try $0.inventory() })
        else { return false }
        return !new.isEmpty && Set(new.map(\.kid)).isSuperset(of: old.map(\.kid))
    }

    private init(file: ServerFile, oldLines: [String]) {
        self.file = file
        self.oldLines = oldLines
    }

    private static func text(_ lines: [String]) -> String { lines.map { $0 + "\n" }.joined() }

    /// The lines that an adoption has put at the top of the file, unless the operator has added others among them.
    private static func installedLines() -> [String] {
        guard let bytes = try? GivenFile(path: path).bytes, bytes.starts(with: marker.utf8) else { return [] }
        let text = String(decoding: bytes, as: UTF8.self)
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init).prefix { line in
            [marker, caLine, keyLine].contains(line) || ServerFile.settingNames.contains { line.hasPrefix($0 + " = ") }
        }
        if let end = lines.firstIndex(of: keyLine) { return Array(lines[...end]) }
        return settingNames(in: text).contains("api_key") ? [] : Array(lines)
    }

    private var ownsEndpoints: Bool { oldLines.contains { $0.hasPrefix("endpoints = ") } }

    /// Whether the adoption's lines have lost a setting such as `auth`, whose default then applies.
    private var lacksBackendSetting: Bool {
        guard ownsEndpoints else { return false }
        let missing = Self.settingNames(in: Self.text(file.settings)).subtracting(Self.settingNames(inFile: Self.path))
        return missing.contains { Configuration.Slot.backendSettingNames.contains(String($0)) }
    }

    private mutating func replace(endpoints: Bool, ca: Bool) {
        let writesCA = ca && file.authorities != nil
        let keepsCA = oldLines.contains(Self.caLine) && (file.authorities != nil || !(endpoints || ca))
        lines += endpoints ? file.settings : oldLines.filter { ![Self.marker, Self.caLine, Self.keyLine].contains($0) }
        if writesCA || keepsCA { lines.append(Self.caLine) }
        lines.append(Self.keyLine)
        if writesCA { writtenFiles.append(Self.caFile) }
        if (try? APIKey.credential(inFile: Self.keyFile)) != file.apiKey { writtenFiles.append(Self.keyFile) }
    }

    private mutating func add(to slot: Configuration.Slot, of configuration: Configuration) throws {
        let isCompatible =
            slot.endpoints.isEmpty
            || (slot.endpoints == file.endpoints && file.hasBackendSettings(of: slot)
                && Target.absolute(configuration.source) == Self.path)
        guard configuration.slots.count == 1, slot.hasFortanixAPI, slot.credential == nil, isCompatible else {
            throw CommandFailure(
                .input,
                "this machine has another KMS or API key than the file for \"\(file.name)\" (see \(configuration.source))",
                remedy:
                    "Use this server's own file, or omit the file. A clone needs its own host name, and a new file for the same group. To use the file's KMS, add --move or --fallback."
            )
        }
        if slot.endpoints.isEmpty { lines += file.settings }
        if try isMissing(Self.keyFile, isSame: { try APIKey.credential(inFile: $0) == file.apiKey }) {
            writtenFiles.append(Self.keyFile)
        }
        if let pem = file.authorities, slot.tls.authorities == nil {
            lines.append(Self.caLine)
            if try isMissing(Self.caFile, isSame: { try KeyFileInput.authorities($0) == pem }) {
                writtenFiles.append(Self.caFile)
            }
        }
        lines.append(Self.keyLine)
        if !PrivateFile.exists(Self.path) { writtenFiles.append(Self.path) }
    }

    private func isMissing(_ path: String, isSame: (String) throws -> Bool) throws -> Bool {
        guard !PrivateFile.isMissingOrEmpty(path) else { return true }
        guard (try? isSame(path)) != true else { return false }
        throw CommandFailure(
            .input, "\(path) exists, and differs from the server file", remedy: "If nothing uses it, move it away.")
    }

    static func replaceCredential(in path: String, by new: Secret, _ transaction: FileTransaction) throws {
        let old = try? APIKey.credential(inFile: path)
        unlink(path)
        transaction.onFailure {
            unlink(path)
            if let old { try PrivateFile.create(path, with: old) }
        }
        try PrivateFile.create(path, with: new)
    }

    package func install(in transaction: FileTransaction) throws {
        if let advice = serialNumberAdvice() { Output.note(advice) }
        try transaction.makeDirectory(Path.parent(of: Self.path))
        if writtenFiles.contains(Self.keyFile) {
            try Self.replaceCredential(in: Self.keyFile, by: file.apiKey, transaction)
        }
        if writtenFiles.contains(Self.caFile) {
            // A CA file that no adoption has named is the operator's.
            if !oldLines.contains(Self.caLine) {
                _ = try isMissing(Self.caFile) { try KeyFileInput.authorities($0) == file.authorities }
            }
            try transaction.write(file.authorities ?? [], to: Self.caFile)
        }
        // Top-level settings must precede any table.
        let rest = ((try? GivenFile(path: Self.path).bytes) ?? []).trimmingPrefix(Self.text(oldLines).utf8)
        try transaction.write(Array(Self.text(lines).utf8) + rest, to: Self.path)
        _ = try Self.load()
    }

}
