// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// Arguments that name no command, and the commands that the user may have meant.
struct UnknownCommand {
    /// The words that users of certbot, Caddy and Vault try, and the commands that do that here.
    private static var guesses: [(words: String, commands: String)] {
        [
            ("setup, install", "kmsctl server add, kmsctl nginx adopt"),
            ("certonly, issue", "kmsctl site add"),
            ("register", "kmsctl renewer setup"),
            ("renew", "kmsctl site renew"),
            ("certificates", "kmsctl site list, kmsctl nginx status"),
            ("check, health, status", "kmsctl status"),
            ("test, validate", "kmsctl doctor, kmsctl config check"),
            ("reload", "kmsctl nginx sync"),
            ("undo", "kmsctl nginx adopt --undo"),
            ("log, logs", "kmsctl audit"),
        ]
    }

    /// kmsctl does not link kmsd, so a test compares this list with its help.
    private static var commandsOfKmsd: [String] {
        [
            "init", "serve", "backup", "test-backup", "restore", "verify", "rotate-master-key", "change-passphrase",
            "reset-password",
            "reset-totp", "archive-log", "allow-export", "rotate-tls-key",
        ]
    }

    private static var synonyms: [[String]] {
        [
            ["add", "create", "new", "generate", "setup", "install"], ["remove", "delete", "rm"], ["list", "ls"],
            ["show", "info", "get"], ["cert", "certificate"], ["site", "domain"], ["check", "test", "validate"],
        ]
    }

    private let commands: [CommandName]
    /// The known group, such as `site`, if the unknown word follows one.
    private let group: [String]
    private let word: String
    private let nextWord: String?

    init?(_ arguments: [String]) {
        var words = arguments.drop { $0 == "help" }.prefix { !$0.hasPrefix("-") }
        guard !words.isEmpty else { return nil }
        let commands = CommandName.all
        self.commands = commands
        let isKnown = commands.contains { words.starts(with: $0.words) || $0.words.starts(with: words) }
        guard !isKnown else { return nil }
        let hasGroup = commands.contains { $0.words.first == words.first }
        group = hasGroup ? [words.removeFirst()] : []
        guard let unknown = words.popFirst() else { return nil }
        word = unknown
        nextWord = words.first
    }

    var message: String {
        let fact = "\((["kmsctl"] + group).joined(separator: " ")) has no command '\(word)'."
        let found = suggestions.map { "`\($0)`" }
        let names = commands.filter { $0.words.starts(with: group) }.map { $0.words[group.count] }.unique
        let list = "Its commands: \(names.joined(separator: ", "))."
        guard !found.isEmpty else { return "\(fact) \(list) See `kmsctl help \(group.first ?? "all")`." }
        return "\(fact) Try \(found.joined(separator: " or ")). \(list)"
    }

    /// The results of the most specific rule that has any.
    private var suggestions: [String] {
        let word = word.lowercased()
        let typed = group + [word]
        let ofKmsd = Self.commandsOfKmsd.contains(word) ? ["kmsd " + word] : []
        let rules = [
            resembling([nextWord ?? "", word]) + resembling([word, nextWord ?? ""]),
            guessed(typed),
            group.isEmpty ? [] : resembling(typed),
            guessed([word]),
            group.isEmpty ? ofKmsd + matching { $0.last == word } : [],
            group.isEmpty ? resembling([word]) + resembling([word, "list"]) : [],
        ]
        return rules.first { !$0.isEmpty } ?? []
    }

    private func guessed(_ words: [String]) -> [String] {
        let typed = words.joined(separator: " ")
        let guess = Self.guesses.first { $0.words.split(separator: ", ").contains(typed[...]) }
        return guess?.commands.split(separator: ", ").map(String.init) ?? []
    }

    private func resembling(_ words: [String]) -> [String] {
        matching { words.elementsEqual($0, by: Self.resembles) }
    }

    private func matching(_ isMatch: ([String]) -> Bool) -> [String] {
        commands.filter { isMatch($0.words) }.map { "kmsctl " + $0.text }
    }

    /// Whether the word is that name, a synonym, a plural or a typing error.
    private static func resembles(_ word: String, _ name: String) -> Bool {
        let alternatives = synonyms.first { $0.contains(name) } ?? [name]
        if alternatives.contains(where: { word == $0 || word == $0 + "s" }) { return true }
        return abs(word.count - name.count) <= 1 && word.difference(from: name).count <= 2
    }
}
