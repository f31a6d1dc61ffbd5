// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSServing
import KMSSupport

/// The lines that a program reads, in their order and with its included files.
///
/// It knows little of each syntax. A line that it misses keeps its listener from moving, which the handshakes show.
struct ProgramConfiguration {
    struct Line {
        let file: String
        let number: Int
        /// In Postfix's main.cf, with its continuation lines.
        let text: String
        let words: [String]
        /// The main file that leads to it.
        let root: String
        /// Lines with the same number are in one virtual host, listener or the like.
        let block: Int
        let isNested: Bool
        /// The folders at which a relative path may start.
        let bases: [String]

        func sets(_ name: String) -> Bool { words.first?.lowercased() == name.lowercased() }

        /// The existing path that a word names.
        func path(_ word: String) -> String? {
            (word.hasPrefix("/") ? [word] : bases.map { "\($0)/\(word)" }).first(where: Path.isTaken)
        }
    }

    private static var maxLines: Int { 500_000 }
    private static var maxDepth: Int { 8 }
    private static var includes: [String] {
        ["include", "includeoptional", "include_dir", "include_try", "include_if_exists"]
    }

    private(set) var lines: [Line] = []
    let roots: [String]
    private var blocks: [Int] = []
    private var bases: [String] = []

    init(roots: [String]) {
        self.roots = roots.map(\.realPath).unique
        for root in self.roots {
            blocks = [-1 - lines.count]
            bases = [Path.parent(of: root)]
            read(root, root: root, depth: 0)
        }
    }

    /// The configuration files that these processes name on their command lines.
    static func files(of processes: Set<pid_t>) -> [String] {
        processes.sorted().prefix(8).flatMap { pid -> [String] in
            let arguments = ProcessStatus.arguments(of: pid).map { String($0.trimmingPrefix("config_file=")) }
            let folders = zip(arguments, arguments.dropFirst()).filter { $0.0 == "-f" }.flatMap {
                Path.matching($0.1 + "/*.cfg")
            }
            return arguments.filter { $0.hasPrefix("/") && ($0.hasSuffix(".conf") || $0.hasSuffix(".cfg")) } + folders
        }
    }

    private mutating func read(_ file: String, root: String, depth: Int) {
        guard depth < Self.maxDepth, let bytes = try? GivenFile(path: file, limit: 16 << 20).bytes else { return }
        for (number, text) in Self.logicalLines(of: String(decoding: bytes, as: UTF8.self), in: file) {
            var reader = PathWords(Array(text.utf8))
            var words: [String] = []
            while let word = reader.next() { words.append(word) }
            let bare = text.drop(while: \.isWhitespace).lowercased()
            if bare.hasPrefix("</virtualhost") || bare.hasPrefix("}"), blocks.count > 1 { blocks.removeLast() }
            guard let first = words.first, lines.count < Self.maxLines else { continue }
            let isEntry =
                bare.hasPrefix("listener ") || (file.fileName == "master.cf" && text.first?.isWhitespace == false)
            if isEntry { blocks = Array(blocks.prefix(1)) }
            if isEntry || bare.hasPrefix("<virtualhost") || bare.last(where: { !$0.isWhitespace }) == "{" {
                blocks.append(lines.count)
            }
            if ["crt-base", "key-base", "data_directory"].contains(first) {
                bases = words.dropFirst().prefix(1) + bases
            }
            let line = Line(
                file: file, number: number, text: text, words: words, root: root, block: blocks.last ?? 0,
                isNested: blocks.count > 1, bases: (bases + [Path.parent(of: file)]).unique)
            lines.append(line)
            for included in Self.files(includedBy: line) { read(included, root: root, depth: depth + 1) }
        }
    }

    private static func files(includedBy line: Line) -> [String] {
        let pairs = zip(line.words, line.words.dropFirst())
        if let list = pairs.first(where: { $0.0 == "crt-list" })?.1 { return [line.path(list)].compactMap(\.self) }
        guard let (setting, value) = pairs.first(where: { _ in true }) else { return [] }
        // ALTER SYSTEM writes this file.
        if setting == "data_directory" { return ["\(value)/\(FileUsers.alteredSettings)"] }
        guard includes.contains(setting.lowercased()) else { return [] }
        let patterns = value.hasPrefix("/") ? [value] : line.bases.reversed().map { "\($0)/\(value)" }
        let found = patterns.lazy.map(Path.matching).first { !$0.isEmpty } ?? []
        let entries = setting == "include_dir" ? "/*.conf" : "/*"
        return found.flatMap { Path.isTaken($0 + "/.") ? Path.matching($0 + entries) : [$0] }
    }

    private static func logicalLines(of text: String, in file: String) -> [(number: Int, text: String)] {
        var result: [(number: Int, text: String)] = []
        for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline).enumerated() {
            let continues =
                file.fileName == "main.cf" && line.first?.isWhitespace == true && !line.allSatisfy(\.isWhitespace)
            if continues, !result.isEmpty {
                result[result.count - 1].text += "\n" + line
            } else {
                result.append((index + 1, String(line)))
            }
        }
        return result
    }
}
