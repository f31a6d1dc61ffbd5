// SPDX-License-Identifier: Apache-2.0

/// Decides whether a user's path, name or value may appear in a message or a log.
///
/// People put a secret where the path of its file belongs. A password can look like any word, so a path or a name is
/// printed only with evidence that it is one. Other values are printed unless they have the form of a secret.
package enum Redaction {
    package static var hiddenPath: String { "(hidden: it must be a path, not the secret itself)" }
    package static var hiddenValue: String { "(hidden: it may be a secret)" }

    /// Returns the path or a placeholder.
    ///
    /// - Parameters:
    ///   - text: as the user wrote it. Once it is made absolute, a password looks like a path.
    ///   - folder: where a relative path begins, with a final slash. The result includes it.
    package static func path(_ text: String, in folder: String = "") -> String {
        guard isPath(text, in: folder) else { return hiddenPath }
        return text.hasPrefix("/") ? text : folder + text
    }

    /// Whether the file or a directory in `text` exists, or `text` is spelled as only paths are.
    package static func isPath(_ text: String, in folder: String = "") -> Bool {
        let isAbsolute = text.hasPrefix("/")
        let names = text.split(separator: "/")
        var missing = names[...]
        var known = isAbsolute ? "/" : folder
        while let name = missing.first, Path.isTaken(known + name) {
            known += name + "/"
            missing.removeFirst()
        }
        guard let first = missing.first, text != "-" else { return true }
        guard !looksSecret(missing.joined(separator: "/")) else { return false }
        return missing.count < names.count || text.hasPrefix("~/") || text.hasPrefix("$HOME/")
            || text.hasPrefix("${HOME}/")
            || (isAbsolute && first.count > 2 && first.allSatisfy { $0.isLowercase || $0 == "-" || $0 == "_" })
            || fileExtensions.contains { text.hasSuffix("." + $0) }
    }

    /// Whether a path that need not exist is a secret instead.
    package static func isMisplacedSecret(_ text: String) -> Bool { looksSecret(text) && !isPath(text) }

    package static func hasPrivateKey(_ text: String) -> Bool { Array(text.utf8).offset(of: "PRIVATE KEY-----") != nil }

    /// Returns the name of an environment variable that is not set, or a placeholder.
    package static func variable(_ name: String) -> String {
        let isName = name.allSatisfy { $0.isASCII && ($0.isUppercase || $0.isNumber || $0 == "_") }
        return isName && name.first?.isNumber == false && !looksSecret(name)
            ? name : "(hidden: it must be a name, not the secret itself)"
    }

    /// Returns the value or a placeholder.
    package static func value(_ text: String) -> String { looksSecret(text) ? hiddenValue : text }

    /// Whether the text is JSON, PEM or several lines, or contains a random token such as base64 or hexadecimal digits.
    package static func looksSecret(_ text: String) -> Bool {
        if text.hasPrefix("{") || text.utf8.contains(0x0A) || Array(text.utf8).offset(of: "-----BEGIN") != nil {
            return true
        }
        return text.split { !$0.isASCII || !($0.isLetter || $0.isNumber || "+/_-~".contains($0)) }.contains(
            where: isToken)
    }

    /// Returns an argument parser's message, or a replacement if it quotes a secret.
    package static func usageError(_ message: String, arguments: [String]) -> String {
        let bytes = Array(message.utf8)
        // The shell splits an unquoted secret into several arguments.
        var followsSecret = false
        var option = ""
        for (index, argument) in arguments.enumerated() {
            let isOption = argument.hasPrefix("--") && !argument.hasPrefix("---")
            let value = isOption ? String(argument.drop { $0 != "=" }.dropFirst()) : argument
            if isOption { (option, followsSecret) = (String(argument.prefix { $0 != "=" }), false) }
            guard !value.allSatisfy(\.isWhitespace) else { continue }
            // The parser may cut an argument, or drop its dashes.
            let start = String(value.drop { $0 == "-" }.prefix(8))
            if (looksSecret(value) && bytes.offset(of: start) != nil)
                || (followsSecret && bytes.offset(of: "'\(value)'") != nil)
            {
                return "Argument \(index + 1) is not valid, and is hidden because it may be a secret."
                    + " Specify the path of a file, not its content"
            }
            if option.hasSuffix("file"), !isPath(value) { followsSecret = true }
            option = ""
        }
        return message
    }

    /// Returns the message with a placeholder for each occurrence of `text`.
    package static func replacing(_ text: String, in message: String, with placeholder: String) -> String {
        var (result, rest) = ([UInt8](), Array(message.utf8))
        while !text.isEmpty, let offset = rest.offset(of: text) {
            result += rest[..<offset] + placeholder.utf8
            rest.removeFirst(offset + text.utf8.count)
        }
        return String(decoding: result + rest, as: UTF8.self)
    }

    private static var fileExtensions: [String] {
        ["bin", "cer", "cnf", "conf", "crt", "der", "json", "jwt", "key", "kms", "p12", "pem", "pfx", "toml", "txt"]
    }

    /// Random text changes between capitals, small letters and digits far more often than words do.
    private static func isToken(_ word: Substring) -> Bool {
        if word.split(whereSeparator: { !$0.isHexDigit }).contains(where: { $0.count >= 32 }) { return true }
        guard word.count >= 20, word.contains(where: \.isUppercase) else { return false }
        let changes = zip(word, word.dropFirst()).count { first, second in
            (first.isLowercase && second.isUppercase) || (first.isNumber && second.isLetter)
                || (first.isUppercase && second.isNumber)
        }
        return changes * 6 >= word.count
    }
}
