// SPDX-License-Identifier: Apache-2.0

/// Splits a file into statements by the rules of ngx_conf_read_token. It allocates nothing for a statement.
///
/// It continues after a fault, so that kmsctl can also edit a file that NGINX does not include.
struct NginxLexer {
    enum Terminator {
        case semicolon
        case openingBrace
        case closingBrace
    }

    /// What makes a file unbalanced.
    struct Fault {
        let offset: Int
        /// Continues a sentence that starts with the line's number.
        let predicate: String
    }

    /// The bytes of each word of the current statement, including its quotes.
    private(set) var words: [Range<Int>] = []
    /// The offset after the current statement.
    private(set) var position: Int = 0
    /// The first one.
    private(set) var fault: Fault?
    private let bytes: [UInt8]

    init(_ bytes: [UInt8]) { self.bytes = bytes }

    mutating func report(_ predicate: String, at offset: Int) {
        if fault == nil { fault = Fault(offset: offset, predicate: predicate) }
    }

    /// Reads a statement. Returns nil at the end of the file.
    mutating func next() -> Terminator? {
        words.removeAll(keepingCapacity: true)
        while position < bytes.count {
            let start = position
            position += 1
            switch Unicode.Scalar(bytes[start]) {
            case " ", "\t", "\r", "\n": break
            case "#": position = bytes.endOfLine(from: start)
            case ";":
                if words.isEmpty { report("has a semicolon without a directive", at: start) }
                return .semicolon
            case "{":
                if words.isEmpty { report("has a block without a name", at: start) }
                return .openingBrace
            case "}":
                reportUnterminatedDirective()
                return .closingBrace
            case "\"", "'": readQuotedWord(from: start)
            default: readBareWord(from: start)
            }
        }
        reportUnterminatedDirective()
        return nil
    }

    /// Moves behind the Lua block that the current statement opens.
    mutating func skipLua() {
        var block = LuaBlock(bytes)
        let end = block.end(from: position)
        if end == nil { report("opens a Lua block that is not closed", at: position - 1) }
        position = end ?? bytes.count
    }

    /// A word without its quotes and escapes.
    func text(of word: Range<Int>) -> String {
        let isQuoted = "\"'".utf8.contains(bytes[word.lowerBound])
        var rest = isQuoted ? bytes[word].dropFirst().dropLast() : bytes[word]
        var text: [UInt8] = []
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() else {
                text.append(byte)
                continue
            }
            switch Unicode.Scalar(escaped) {
            case "\"", "'", "\\": text.append(escaped)
            case "t": text.append(UInt8(ascii: "\t"))
            case "r": text.append(UInt8(ascii: "\r"))
            case "n": text.append(UInt8(ascii: "\n"))
            default: text += [byte, escaped]
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    /// Whether the current statement is an `include` with one argument.
    var isInclude: Bool {
        guard words.count == 2 else { return false }
        let name = bytes[words[0]]
        return name.elementsEqual("include".utf8) || name.elementsEqual("'include'".utf8)
            || name.elementsEqual("\"include\"".utf8)
    }

    private mutating func reportUnterminatedDirective() {
        if let first = words.first { report("starts a directive that has no semicolon", at: first.lowerBound) }
    }

    private mutating func readQuotedWord(from start: Int) {
        while position < bytes.count, bytes[position] != bytes[start] {
            position += bytes[position] == UInt8(ascii: "\\") ? 2 : 1
        }
        if position >= bytes.count { report("opens a quote that is not closed", at: start) }
        position = min(position + 1, bytes.count)
        words.append(start..<position)
        // With one quote missing, the following ones swap their roles.
        if position < bytes.count, !" \t\r\n;{)".utf8.contains(bytes[position]) {
            report("opens a quote that ends inside a word", at: start)
        }
    }

    private mutating func readBareWord(from start: Int) {
        var end = start
        var followsDollar = false
        scan: while end < bytes.count {
            switch Unicode.Scalar(bytes[end]) {
            case " ", "\t", "\r", "\n", ";": break scan
            case "{": if !followsDollar { break scan }
            case "$": followsDollar = true
            case "\\":
                followsDollar = false
                end += 1
            default: followsDollar = false
            }
            end += 1
        }
        position = min(end, bytes.count)
        words.append(start..<position)
    }
}

extension [UInt8] {
    /// The offset of the next line feed, or the length if there is none.
    func endOfLine(from offset: Int) -> Int { self[offset...].firstIndex(of: UInt8(ascii: "\n")) ?? count }
}
