// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import Glibc
import KMSSupport

/// An `EnvironmentFile` of a systemd unit.
package struct OptionsFile {
    package private(set) var variables: [String: String] = [:]
    /// The variables whose earlier line a later one has replaced.
    package private(set) var repeatedNames: Set<String> = []

    private static var remedy: String {
        "The file has systemd's format. Write NAME=value in UTF-8, and put each comment on a line of its own."
    }
    private static var comment: String { "ends with a comment, which becomes part of the value" }

    /// Refuses the forms of an option line that a shell would read, but that systemd ignores or misreads.
    /// For another variable, they are a warning, because sites that do not need it must keep working.
    package init(path: String) throws {
        func failure(_ problem: String) -> CommandFailure {
            CommandFailure(.input, "\(path): \(problem)", remedy: Self.remedy)
        }
        let bytes = try InputFile.read(path, what: "the options").bytes
        guard !bytes.contains(0) else { throw failure("it is not UTF-8") }
        var lines = String(decoding: bytes, as: UTF8.self).split(
            omittingEmptySubsequences: false, whereSeparator: \.isNewline)[...]
        while let line = lines.popFirst()?.drop(while: \.isWhitespace) {
            guard !"#;".contains(line.trimmingPrefix("\u{FEFF}").first ?? "#"), let sign = line.firstIndex(of: "=")
            else { continue }
            let (name, number) = (Self.trimmed(line[..<sign]), lines.startIndex)
            var value = Self.trimmed(line[sign...].dropFirst())
            let isQuoted = "\"'".contains(value.first ?? " ")
            while value.hasSuffix("\\") || (isQuoted && !value.dropFirst().contains { $0 == value.first }),
                lines.startIndex < number + 1_000, let next = lines.popFirst()
            {
                value = (value.hasSuffix("\\") ? String(value.dropLast()) : value + "\n") + next
            }
            let hasComment = Self.endsWithComment(value, isQuoted: isQuoted)
            if isQuoted, let words = value.shellWords { value = words.joined(separator: " ") }
            if let known = ["KMSCTL_OPTIONS", "LEGO_OPTIONS"].first(where: name.hasSuffix) {
                if name == "\u{FEFF}" + known { throw failure("line \(number) starts with a byte order mark") }
                if name.hasPrefix("export") { throw failure("line \(number) starts with \"export\"") }
                guard let words = value.shellWords else { throw failure("line \(number) has an unclosed quote") }
                guard !words.contains("--allow-downgrade") else {
                    throw CommandFailure(
                        .input, "\(path): --allow-downgrade would apply to every later run",
                        remedy: "Remove it, and add it to a single kmsctl command instead.")
                }
                if words.contains(where: { $0.hasPrefix("#") }) { throw failure("line \(number) ends with a comment") }
            } else if let mistake = Self.mistake(inName: name) ?? (hasComment ? Self.comment : nil) {
                Output.noteOnce("warning: \(path): line \(number) \(mistake). \(Self.remedy)")
            }
            if variables.updateValue(value, forKey: name) != nil { repeatedNames.insert(name) }
        }
    }

    package func words(_ name: String) -> [String] { variables[name]?.shellWords ?? [] }

    /// The values of one of kmsctl's options, such as `--slot`, in their order.
    package func values(of option: String) -> [String] {
        let words = words("KMSCTL_OPTIONS")
        return words.indices.compactMap { index in
            if words[index] == option { return words.dropFirst(index + 1).first }
            return words[index].hasPrefix(option + "=") ? String(words[index].dropFirst(option.count + 1)) : nil
        }
    }

    private static func mistake(inName name: String) -> String? {
        if name.hasPrefix("\u{FEFF}") { return "starts with a byte order mark, so it is ignored" }
        let words = name.split(whereSeparator: \.isWhitespace)
        return words.count > 1 && words.first == "export" ? "starts with \"export\", so it is ignored" : nil
    }

    private static func endsWithComment(_ value: String, isQuoted: Bool) -> Bool {
        let unquoted = isQuoted ? value.dropFirst().drop { $0 != value.first } : value[...]
        return zip(unquoted, unquoted.dropFirst()).contains { $0.isWhitespace && $1 == "#" }
    }

    private static func trimmed(_ text: Substring) -> String {
        String(text.drop(while: \.isWhitespace).reversed().drop(while: \.isWhitespace).reversed())
    }
}
