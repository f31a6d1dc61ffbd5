// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSClient
import KMSServing
import KMSSupport

/// The machine's settings of the module, from which each program gets its own.
package struct SharedSettings {
    package struct Slot {
        static var filePrefix: String { "api-key" }

        let number: Int
        let settings: Configuration.Slot

        var label: String { settings.label }
        var apiKey: Secret? { settings.apiKey }

        /// After a move, the running program must keep the credential of the endpoint that it still has.
        var fileName: String {
            "\(Self.filePrefix)-\(number)-\(((try? Array(settings.endpoints.joined().utf8).sha256) ?? "").prefix(8))"
        }

        /// Where the program's own credential waits for each sync, which only root can read.
        func ownFile(in folder: String) -> String { "\(folder)/own-\(fileName)" }

        func exposure(to service: Service) -> CommandFailure {
            let page = settings.hasFortanixAPI ? "\"Replace an API key\" in nginx.md" : "the manual of your KMS"
            return CommandFailure(
                .input,
                "the user \(service.user) could read this server's credential (\(settings.credentialFile ?? ModuleSettings.path))",
                remedy: "Replace that credential: see \(page).")
        }
    }

    /// The settings that choose or hold a credential, besides `api_key`.
    private static var credentialNames: Set<Substring> {
        [
            "app_id", "auth", "auth_role", "auth_mount", "jwt_file", "profile", "tenant_id", "client_id",
            "client_secret",
            "client_certificate", "client_certificate_password", "federated_token_file", "managed_identity",
            "credentials_file", "metadata_server",
        ]
    }

    private let text: String
    /// The folder at which its relative paths start.
    private let home: String
    let slots: [Slot]
    let provider: String

    package init(text: String, in home: String, slots: [Configuration.Slot], provider: String) {
        self.text = text
        self.home = home
        self.slots = slots.enumerated().map { Slot(number: $0.offset, settings: $0.element) }
        self.provider = provider
    }

    static func load() throws -> SharedSettings {
        guard let provider = OwnProvider.installedPath?.realPath else {
            throw CommandFailure(
                .input, "the OpenSSL provider, which reads key references, is not installed",
                remedy: Distribution.current.providerRemedy)
        }
        return SharedSettings(
            text: try InputFile.read(ModuleSettings.path, what: "the module's settings").text().text,
            in: Path.parent(of: ModuleSettings.path), slots: try ModuleSettings.load().slots, provider: provider)
    }

    /// The slot with this label, and the fallbacks behind it. Without a label, it is the first.
    func slots(startingAt label: String?) -> [Slot] {
        let first = label == nil ? slots.first : slots.first { $0.label == label }
        return Array(
            sequence(first: first) { last in slots.first { $0.label == last?.settings.fallback } }
                .prefix(slots.count).compactMap(\.self))
    }

    /// The same settings with only a program's credentials.
    ///
    /// - Returns: also whether they still have a password.
    func text(in folder: String, for credentials: [(slot: Slot, source: ProgramState.Credential.Source)]) throws -> (
        text: String, hasSecret: Bool
    ) {
        var lines: [Int: [String]] = [:]
        var sharing: Set<Int> = []
        for (slot, source) in credentials {
            let file = "\(folder)/\(slot.fileName)"
            switch source {
            case .own: lines[slot.number] = try OwnCredential(of: slot, in: folder).lines(naming: file)
            case .derived: lines[slot.number] = [Self.keyLine(file)]
            case .shared:
                sharing.insert(slot.number)
                if slot.apiKey != nil { lines[slot.number] = [Self.keyLine(file)] }
            case .lacking: break
            }
        }
        let tables = tables
        let hasSlotTables = tables.contains { $0.slot != nil }
        let hasAppID = tables.flatMap(\.lines).contains { Self.name(of: $0) == "app_id" }
        let all = tables.enumerated().flatMap { position, table -> [String] in
            let slot = hasSlotTables || position > 0 ? table.slot : 0
            // Each slot inherits from the top.
            let isShared = position == 0 ? !sharing.isEmpty : slot.map(sharing.contains) ?? true
            func isRemoved(_ line: Substring) -> Bool {
                let name = Self.name(of: line)
                let isIdentity = hasAppID && ["cert_file", "key_file"].contains(name)
                return name == "api_key" || (!isShared && (Self.credentialNames.contains(name) || isIdentity))
            }
            var kept = table.lines.filter { !isRemoved($0) }.map(withAbsolutePath)
            let place = table.lines.firstIndex(where: isRemoved) ?? (position == 0 ? 0 : 1)
            kept.insert(contentsOf: slot.flatMap { lines[$0] } ?? [], at: place)
            return kept
        }
        let result = all.joined(separator: "\n")
        guard !slots.contains(where: { $0.apiKey.map { result.contains($0.text) } == true }) else {
            throw CommandFailure(
                .input, "kmsctl cannot leave the API key out of a copy of \(ModuleSettings.path)",
                remedy: "Write each `api_key` on a line of its own, and in no comment.")
        }
        let hasSecret = all.contains { line in
            let name = Self.name(of: line[...])
            return (name == "proxy" && line.contains("@")) || name == "client_secret"
                || name == "client_certificate_password"
        }
        return (result, hasSecret)
    }

    static func keyLine(_ file: String) -> String { "api_key = " + ServerFile.quoted("file:" + file) }

    /// The lines of the top level and of each table, with the numbers of the slots.
    private var tables: [(slot: Int?, lines: [Substring])] {
        var tables: [(slot: Int?, lines: [Substring])] = [(nil, [])]
        var count = 0
        for line in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline) {
            let bare = line.filter { !$0.isWhitespace }
            if bare.hasPrefix("[[slot]]") {
                tables.append((count, []))
                count += 1
            } else if bare.hasPrefix("[") {
                tables.append((nil, []))
            }
            tables[tables.count - 1].lines.append(line)
        }
        return tables
    }

    private static func name(of line: Substring) -> Substring {
        line.prefix { $0 != "=" }.split { $0.isWhitespace || "\"'".contains($0) }.first ?? ""
    }

    /// The copy is in another folder.
    private func withAbsolutePath(_ line: Substring) -> String {
        let name = Self.name(of: line)
        guard name.hasSuffix("_file") || name.hasSuffix("_dir") || name == "certificates",
            let value = line.split(separator: "=", maxSplits: 1).last,
            let quote = value.firstIndex(where: "\"'".contains),
            value[quote...].dropFirst().first != "/"
        else { return String(line) }
        return line[...quote] + home + "/" + line[quote...].dropFirst()
    }
}
