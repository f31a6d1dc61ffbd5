// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// Finds the lines that name a site's old files, by the content of those files, and puts the service's in their place.
struct EditPlan {
    typealias Line = ProgramConfiguration.Line

    /// A word that names one of the site's files.
    struct Mention {
        let line: Line
        let word: String
        /// The word before it.
        let setting: String
        let path: String
        let isKey: Bool
    }

    let service: Service
    let chain: CertificateChain
    let configuration: ProgramConfiguration
    /// The provider cannot decrypt, so the program must not choose RSA key exchange.
    let acceptsRSAKeyExchange: Bool
    private(set) var mentions: [Mention] = []
    /// The site's files in the folders that HAProxy reads whole.
    private(set) var folderEntries: [String] = []
    private(set) var hasOtherSites: Bool
    /// The lines and folder entries that have the site without the service's files.
    private(set) var oldPlaces: [String] = []
    private(set) var oldKeyFiles: [String] = []

    var certificates: [Mention] { mentions.filter { !$0.isKey } }

    init(
        _ service: Service, _ chain: CertificateChain, _ files: NamedFiles, hasOtherSites: Bool = false,
        acceptsRSAKeyExchange: Bool = false
    ) {
        self.service = service
        self.chain = chain
        configuration = files.configuration
        self.hasOtherSites = hasOtherSites
        self.acceptsRSAKeyExchange = acceptsRSAKeyExchange
        let (contents, own) = (files.contents, service.file.realPath)
        let chains = contents.values.compactMap(\.chain)
        let keys = Set(chains.filter(isOfSite).map(\.publicKeyInfo) + [chain.publicKeyInfo])
        func isOwn(_ path: String) -> Bool { contents[path]?.realPath == own }
        func hasCertificate(_ path: String) -> Bool { isOwn(path) || contents[path]?.chain.map(isOfSite) == true }
        func hasKey(_ path: String) -> Bool {
            isOwn(path) || contents[path]?.keys.contains(where: keys.contains) == true
        }
        mentions = files.mentions.filter { hasCertificate($0.path) || hasKey($0.path) }.map {
            let isKey = $0.setting.lowercased().contains("key") && !$0.setting.contains("/") || !hasCertificate($0.path)
            return Mention(line: $0.line, word: $0.word, setting: $0.setting, path: $0.path, isKey: isKey)
        }
        folderEntries = files.folderEntries.filter { hasCertificate($0) || hasKey($0) }
        oldKeyFiles = Set(contents.values.filter { $0.keys.contains(where: keys.contains) }.map(\.realPath)).sorted()
        let old = mentions.filter { !isOwn($0.path) }.map { "line \($0.line.number) of \($0.line.file)" }
        oldPlaces = (old + folderEntries.filter { !isOwn($0) }).unique
        if chains.contains(where: { !isOfSite($0) && !$0.isSelfSigned }) { self.hasOtherSites = true }
    }

    /// The old files can have an earlier certificate, with another key.
    private func isOfSite(_ other: CertificateChain) -> Bool {
        guard other.publicKeyInfo != chain.publicKeyInfo else { return other.names.overlap(chain.names) }
        return !other.isSelfSigned && other.isRSA == chain.isRSA && !other.names.isEmpty
            && other.names.notCovered(by: chain.names).isEmpty
    }

    /// Why the next start would fail in a configuration that names the service's files.
    var defect: String? {
        guard !mentions.isEmpty, let edits = service.known?.edits(self) else { return nil }
        for edit in edits where [.replace, .append].contains(edit.action) {
            func adds(_ path: String) -> Bool {
                edit.lines.contains { $0.contains(path) } && edit.old?.contains(path) != true
            }
            if adds(service.opensslFile) || adds(service.settingsFile) {
                return "\(edit.file) no longer passes kmsctl's variables to \(service.program)"
            }
            // A line with an old file that still exists is one of `oldPlaces`.
            guard let line = edit.line, adds(service.keyPath) else { continue }
            if !mentions.contains(where: { ($0.line.file, $0.line.number) == (edit.file, line) }) {
                return "line \(line) of \(edit.file) names another key than the service's"
            }
        }
        return nil
    }

    // MARK: Edits

    /// The same lines with the service's files. A certificate whose block names no old key gets a line for the key.
    func replacements(of chosen: [Mention]? = nil) -> [ConfigurationEdit] {
        let chosen = chosen ?? mentions
        var edits: [ConfigurationEdit] = []
        for mention in chosen {
            let line = mention.line
            let text = chosen.filter { $0.line.file == line.file && $0.line.number == line.number }
                .reduce(line.text) { text, one in
                    text.replacingWord(one.word, with: one.isKey ? service.keyPath : service.certificatePath)
                }
            edits.append(ConfigurationEdit(.replace, at: line, [text]))
            guard !mention.isKey, !chosen.contains(where: { $0.isKey && $0.line.block == line.block }) else { continue }
            edits += keyLine(for: mention).map { [$0] } ?? []
        }
        return edits.unique
    }

    private func keyLine(for mention: Mention) -> ConfigurationEdit? {
        let setting =
            mention.setting.lowercased().hasSuffix("certificatefile")
            ? mention.setting.dropLast("File".count) + "KeyFile" : mention.setting.replacing("cert", with: "key")
        guard setting != mention.setting, !mention.setting.contains("/") else { return nil }
        var text = mention.line.text.replacingWord(mention.word, with: service.keyPath).replacing(
            mention.setting, with: setting, maxReplacements: 1)
        if mention.line.file.fileName == "master.cf" { text = "  -o \(setting)=\(service.keyPath)" }
        let old = configuration.lines.last { $0.block == mention.line.block && $0.words.prefix(2).contains(setting) }
        return ConfigurationEdit(old == nil ? .insert : .replace, at: old ?? mention.line, [text])
    }

    /// Gives a top-level setting this line, in each place that has the setting.
    func setting(_ text: String, in root: String) -> [ConfigurationEdit] {
        let name = String(text.prefix { !$0.isWhitespace })
        let old = configuration.lines.filter { $0.root == root && $0.sets(name) }
        return old.isEmpty
            ? [ConfigurationEdit(.append, root, [text])] : old.map { ConfigurationEdit(.replace, at: $0, [text]) }
    }

    /// Takes RSA key exchange out of the ciphers of each block that has the site, and allows nothing new.
    ///
    /// - Parameter fallback: the program's list if no line has one.
    func cipherEdits(_ name: String, inherits: Bool, fallback: String) -> [ConfigurationEdit] {
        guard acceptsRSAKeyExchange else { return [] }
        func excluding(_ text: String) -> String {
            guard !text.contains("!kRSA"), let last = text.lastIndex(where: { !$0.isWhitespace && $0 != "\"" }) else {
                return text
            }
            return text[...last] + ":!kRSA" + text[last...].dropFirst()
        }
        let lists = configuration.lines.filter { $0.sets(name) && !$0.words.contains("TLSv1.3") }
        return certificates.map { mention in
            if let own = lists.last(where: { $0.block == mention.line.block }) {
                return ConfigurationEdit(.replace, at: own, [excluding(own.text)])
            }
            let general = lists.last { inherits && !$0.isNested && $0.root == mention.line.root }
            let text = general.map { String($0.text.drop(while: \.isWhitespace)) } ?? "\(name) \(fallback)"
            return ConfigurationEdit(
                .insert, at: mention.line, [mention.line.text.prefix(while: \.isWhitespace) + excluding(text)])
        }.unique
    }
}

extension String {
    /// A longer path that contains the word stays as it is.
    fileprivate func replacingWord(_ word: String, with new: String) -> String {
        func isBorder(_ character: Character?) -> Bool {
            character.map { $0.isWhitespace || "\"'=<,".contains($0) } ?? true
        }
        var text = self
        for range in ranges(of: word).reversed()
        where isBorder(self[..<range.lowerBound].last) && isBorder(self[range.upperBound...].first) {
            text.replaceSubrange(range, with: new)
        }
        return text
    }
}
