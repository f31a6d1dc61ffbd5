// SPDX-License-Identifier: Apache-2.0

/// Splits a configuration file of unknown syntax into words that may be paths. Each variable becomes `*`.
package struct PathWords {
    private let bytes: [UInt8]
    private var position: Int = 0

    /// The longest variable that is recognized. The limit keeps the time linear.
    private static var maxVariableBytes: Int { 256 }
    private static var maxWordBytes: Int { 4_096 }

    package init(_ bytes: [UInt8]) { self.bytes = bytes }

    /// Skips comments and PEM blocks.
    package mutating func next() -> String? {
        while position < bytes.count {
            if position == 0 || bytes[position - 1] == UInt8(ascii: "\n"), skipIgnoredLine() { continue }
            guard position < bytes.count else { break }
            if bytes[position] == UInt8(ascii: "#"), position == 0 || bytes[position - 1] <= 0x20 {
                skipLine()
            } else if Self.isSeparator(bytes[position]), variableEnd() == nil {
                position += 1
            } else if let word = word() {
                return word
            }
        }
        return nil
    }

    /// Skips the indentation, and then a comment of INI files or C++, or a PEM block, which may be a private key.
    private mutating func skipIgnoredLine() -> Bool {
        if position == 0, bytes.starts(with: "\u{FEFF}".utf8) {
            position = 3
            if bytes.dropFirst(3).first == UInt8(ascii: "#") { skipLine() }
        }
        while position < bytes.count, bytes[position] == 0x20 || bytes[position] == 0x09 { position += 1 }
        if has(";") || has("// ") {
            skipLine()
            return true
        }
        guard has("-----BEGIN ") else { return false }
        skipLine()
        // The block ends with its base64, so that a lone first line hides nothing.
        while position < bytes.count {
            let line: ArraySlice<UInt8> = bytes[position...].prefix { $0 != UInt8(ascii: "\n") }
            guard line.allSatisfy({ Self.isNamePart($0) || "+/=\r".utf8.contains($0) }) else { break }
            skipLine()
        }
        return true
    }

    private func has(_ text: String) -> Bool { bytes[position...].starts(with: text.utf8) }

    private mutating func skipLine() {
        position = bytes[position...].firstIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? bytes.count
    }

    private mutating func word() -> String? {
        let star: UInt8 = UInt8(ascii: "*")
        var word: [UInt8] = []
        while position < bytes.count {
            if let end = variableEnd() {
                if word.last != star { word.append(star) }
                position = end
            } else if Self.isSeparator(bytes[position]) {
                break
            } else {
                word.append(bytes[position])
                position += 1
            }
        }
        // systemd and others put a modifier before a path.
        let path: ArraySlice<UInt8> = word.drop { "-@!+".utf8.contains($0) }
        return path.isEmpty || path.count > Self.maxWordBytes ? nil : String(decoding: path, as: UTF8.self)
    }

    /// The end of `$name`, `${name}`, `$(name)`, `%i`, `%{name}`, `%(name)s` or `{{ name }}`, if one begins here.
    private func variableEnd() -> Int? {
        let first: Unicode.Scalar = Unicode.Scalar(bytes[position])
        guard first == "$" || first == "%" || first == "{", position + 1 < bytes.count else { return nil }
        let rest: ArraySlice<UInt8> = bytes[(position + 1)...].prefix(Self.maxVariableBytes)
        let second: Unicode.Scalar = Unicode.Scalar(bytes[position + 1])
        guard second == "{" || (second == "(" && first != "{") else {
            let name: ArraySlice<UInt8> = rest.prefix(while: Self.isNamePart)
            return first == "{" || name.isEmpty ? nil : first == "$" ? name.endIndex : position + 2
        }
        var depth: Int = first == "{" ? 1 : 0
        for index in rest.indices {
            switch Unicode.Scalar(bytes[index]) {
            case "{", "(": depth += 1
            case "}", ")": depth -= 1
            // An expression has paths of its own, which are read next.
            case "/", "\n": return position + 1
            default: break
            }
            guard depth == 0 else { continue }
            let hasConversion: Bool = first == "%" && second == "(" && index + 1 < bytes.count
            return index + (hasConversion ? 2 : 1)
        }
        return position + 1
    }

    private static func isNamePart(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "_": true
        default: false
        }
    }

    private static func isSeparator(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "\0"..." ", "\"", "'", "`", "=", ",", ";", ":", "<", ">", "(", ")", "[", "]", "{", "}", "|", "&", "\\":
            true
        default: false
        }
    }
}
