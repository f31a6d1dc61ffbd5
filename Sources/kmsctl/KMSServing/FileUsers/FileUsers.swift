// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSSupport

/// The configuration files that appear to use a key or certificate file: any under `/etc`, and a server's own.
///
/// It knows no program's syntax, so it errs on the side of a use.
package struct FileUsers {
    /// A word of a configuration file, with its context.
    private struct Mention {
        let file: String
        /// The word before it, which is usually the setting's name.
        let setting: String
        /// The directories at which a relative path may start.
        let bases: [String]

        /// Whether the setting is known to take a key, so that even a vague path is a use.
        var takesKey: Bool { ["crt", "key", "keyfile", "key_file"].contains(where: setting.lowercased().hasSuffix) }
    }

    package static var alteredSettings: String { "postgresql.auto.conf" }

    /// The files and directories that could not be searched completely.
    package private(set) var gaps: [String] = []

    /// The paths of each file, by its real path: itself, and the symbolic links that the caller reaches it through.
    private var aliases: [String: Set<String>] = [:]
    private var allAliases: Set<String> = []
    private var aliasesBelow: [String: [String]] = [:]
    private var names: Set<String> = []
    private var directoryNames: Set<String> = []
    private let topDirectories: Set<String> = Set((try? GivenFile.names(inFolder: "/")) ?? [])
    /// Programs name these directories for many other reasons.
    private let commonDirectories: Set<String>

    /// The users of each file or directory, and of each end of a path.
    private var usersByPath: [String: Set<String>] = [:]
    private var usersBySuffix: [String: Set<String>] = [:]
    /// The users of each pattern, which is compared only once, and the patterns that match each file.
    private var usersByPattern: [String: Set<String>] = [:]
    private var patternsByPath: [String: [String]] = [:]

    /// - Parameters:
    ///   - files: the files that `users(of:)` answers for.
    ///   - root: the prefix of the usual paths, such as /etc.
    ///   - own: the directory of a server's configuration, and the texts to read in place of its files.
    ///   - paths: files and directories that are not searched.
    package init(
        of files: [String], below root: String, own: (home: String, texts: () -> [String: [UInt8]])? = nil,
        ignoring paths: [String] = []
    ) {
        let homes = own.map { [$0.home] } ?? []
        let general = ["/", "/etc", "/run", "/tmp", "/usr", "/var", "/var/lib", "/var/tmp"]
        commonDirectories = Set(
            (general + ["/etc/ssl", "/etc/ssl/certs", "/etc/pki/tls/certs"] + homes).map(\.realPath))
        guard !files.isEmpty else { return }
        for file in files { add(file) }
        let texts = own?.texts() ?? [:]
        for (file, bytes) in texts { read(bytes, of: file, bases: homes) }
        var search = ConfigurationSearch(ignoring: paths + Array(texts.keys) + homes.map { $0 + "/kms" })
        search.run(below: root, home: own?.home) { file, finding in
            switch finding {
            case .text(let bytes): read(bytes, of: file, bases: Array(file.ancestry.dropFirst().prefix(2)))
            case .link: readLink(file)
            }
        }
        gaps += search.gaps
    }

    /// The configuration files and symbolic links that appear to use the file.
    package func users(of path: String) -> [String] {
        var found: [Set<String>?] = []
        for alias in aliases[path.realPath] ?? [] {
            let parts = Self.lastWord(of: alias).split(separator: "/")
            found += [usersByPath[alias], usersByPath[Path.parent(of: alias)]]
            found += parts.indices.map { usersBySuffix[parts[$0...].joined(separator: "/")] }
            found += patternsByPath[alias, default: []].map { usersByPattern[$0] }
        }
        return Set(found.compactMap(\.self).joined()).sorted()
    }

    /// The start of a sentence that names all users. The file follows it.
    package static func clause(_ users: [String]) -> String {
        users.joined(separator: " and ") + (users.count == 1 ? " appears to use" : " appear to use")
    }

    // MARK: The files in question

    private mutating func add(_ file: String) {
        let links = sequence(first: file) { path in
            // An interrupted deletion may have moved the link aside.
            let target: String? = Path.link(at: Path.isTaken(path) ? path : FileTransaction.aside(path))
            return target.map { $0.hasPrefix("/") ? $0 : "\(Path.parent(of: path))/\($0)" }
        }
        // Linux follows at most 40 links.
        let paths: [String] = links.prefix(40).map { "\(Path.parent(of: $0).realPath)/\($0.fileName)" }
        aliases[paths.last ?? file, default: []].formUnion(paths)
        for alias in paths where allAliases.insert(alias).inserted {
            names.formUnion([alias.fileName, Self.lastWord(of: alias).fileName])
            directoryNames.insert(Path.parent(of: alias).fileName)
            for directory in alias.ancestry.dropFirst() { aliasesBelow[directory, default: []].append(alias) }
        }
    }

    /// A path with a space or other punctuation is recognized by the part after it.
    private static func lastWord(of path: String) -> String {
        var words: PathWords = PathWords(Array(path.utf8))
        var last: String = path
        while let word = words.next() { last = word }
        return last
    }

    // MARK: Reading

    private mutating func readLink(_ link: String) {
        let real: String = link.realPath
        // `openssl rehash` links every certificate of a directory.
        let isHash: Bool = link.hasSuffix(".0") && link.fileName.dropLast(2).allSatisfy(\.isHexDigit)
        if !isHash, allAliases.contains(real), !allAliases.contains(link) { note(real, usedBy: link) }
    }

    private mutating func read(_ bytes: [UInt8], of file: String, bases: [String]) {
        var words: PathWords = PathWords(bytes)
        var setting: String = ""
        var bases: [String] = bases
        while let word = words.next() {
            defer { setting = word }
            switch setting {
            // HAProxy reads only the files that other lines name. Debian's default is /etc/ssl/private.
            case "crt-base", "key-base": bases = bases.prefix(3) + [word]
            // OpenSSL's default configuration names privkey.pem as an output.
            case "default_keyfile": break
            // PostgreSQL's relative paths start here, and ALTER SYSTEM writes this file.
            case "data_directory" where file.fileName != Self.alteredSettings:
                bases = bases.prefix(3) + [word]
                let path = "\(word)/\(Self.alteredSettings)"
                guard PrivateFile.exists(path) else { break }
                if let altered = try? GivenFile(path: path) {
                    read(altered.bytes, of: path, bases: [word])
                } else {
                    gaps.append(path)
                }
            default:
                // Large lists of addresses have no letter.
                guard setting == "crt" || word.utf8.contains(where: { $0 > UInt8(ascii: "9") }) || names.contains(word)
                else { continue }
                let mention: Mention = Mention(file: file, setting: setting, bases: bases)
                for path in [word] + Self.impliedKeys(of: word, mention) { match(path, mention) }
            }
        }
    }

    /// HAProxy looks for a key beside the certificate.
    private static func impliedKeys(of word: String, _ mention: Mention) -> [String] {
        let isCertificate: Bool = mention.setting == "crt" || [".crt", ".pem", ".cer"].contains(where: word.hasSuffix)
        guard isCertificate, !mention.setting.hasSuffix("_certificate") else { return [] }
        return [word + ".key"] + (word.hasSuffix(".crt") ? [word.dropLast("crt".count) + "key"] : [])
    }

    // MARK: Matching

    private mutating func match(_ word: String, _ mention: Mention) {
        let parts: [String] = word.utf8.split(separator: UInt8(ascii: "/")).map { String(Substring($0)) }
        // Any other path with a leading slash continues a quoted variable, or is inside a container.
        if word.hasPrefix("/"), topDirectories.contains(parts.first ?? "") { return matchAbsolute(word, mention) }
        guard let name = parts.last else { return }
        let isPattern: Bool = Self.isPattern(word)
        let mayBeDirectory: Bool = mention.setting == "crt" || word.hasSuffix("/")
        // `$FOLDER/$NAME.conf` says nothing about where it starts.
        let isVague = word.hasPrefix("*/") && Self.isPattern(name) && !mention.takesKey
        if !word.hasPrefix("/"), !isVague, isPattern ? Self.hasText(name) : names.contains(name) || mayBeDirectory {
            for base in mention.bases { matchAbsolute("\(base)/\(word)", mention, isGuess: true) }
        }
        let hasKnownDirectory: Bool = parts.dropLast().last.map(directoryNames.contains) ?? false
        guard names.contains(name) || (Self.isPattern(name) && Self.hasText(name) && hasKnownDirectory) else { return }
        // The word names another file, which is beside the configuration.
        if let base = mention.bases.first, Path.isTaken("\(base)/\(word)") { return }
        // Exim's macros are in capitals.
        let known: ArraySlice<String> = parts.dropLast().drop { $0 == $0.uppercased() }
        let suffix: String = (known + [name]).joined(separator: "/")
        if Self.isPattern(suffix) {
            matchPattern("*/" + suffix, below: "/", flags: 0, mention)
        } else {
            usersBySuffix[suffix, default: []].insert(mention.file)
        }
    }

    /// - Parameter isGuess: the path is a relative one with an assumed start.
    private mutating func matchAbsolute(_ path: String, _ mention: Mention, isGuess: Bool = false) {
        let parts: [String] = path.split(separator: "/").map(String.init)
        guard let wildcard = parts.firstIndex(where: Self.isPattern) else {
            let real: String = path.realPath
            let isDirectory: Bool = aliasesBelow[real] != nil && (mention.takesKey || !commonDirectories.contains(real))
            if isDirectory || allAliases.contains(real) { return note(real, usedBy: mention.file) }
            // A path that does not exist here may be one inside a chroot.
            guard !isGuess, names.contains(path.fileName), !Path.isTaken(path) else { return }
            let suffix: String = parts.suffix(2).joined(separator: "/")
            usersBySuffix[suffix, default: []].insert(mention.file)
            return
        }
        let start: String = ("/" + parts[..<wildcard].joined(separator: "/")).realPath
        let isSpecific: Bool = mention.takesKey || !commonDirectories.contains(start)
        guard aliasesBelow[start] != nil, isSpecific || Self.hasText(path.fileName) else { return }
        let pattern: String = ([start == "/" ? "" : start] + parts[wildcard...]).joined(separator: "/")
        // Before a complete name, a variable can stand for several directories.
        let flags: CInt = Self.isPattern(path.fileName) || isGuess ? FNM_PATHNAME : 0
        matchPattern(pattern, below: start, flags: flags, mention)
        if isSpecific, !isGuess { matchPattern(pattern + "/*", below: start, flags: FNM_PATHNAME, mention) }
    }

    private mutating func matchPattern(_ pattern: String, below directory: String, flags: CInt, _ mention: Mention) {
        let name = "\(flags) \(pattern)"
        let isNew = usersByPattern[name] == nil
        usersByPattern[name, default: []].insert(mention.file)
        guard isNew else { return }
        for alias in aliasesBelow[directory] ?? [] where fnmatch(pattern, alias, flags) == 0 {
            patternsByPath[alias, default: []].append(name)
        }
    }

    private mutating func note(_ path: String, usedBy user: String) { usersByPath[path, default: []].insert(user) }

    private static func isPattern(_ word: String) -> Bool { word.utf8.contains(UInt8(ascii: "*")) }

    private static func hasText(_ name: String) -> Bool { name.contains { $0.isLetter || $0.isNumber } }
}
