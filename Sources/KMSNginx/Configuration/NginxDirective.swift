// SPDX-License-Identifier: Apache-2.0

/// A directive and its position in a file. The end of a block is a directive without words.
package struct NginxDirective: Hashable {
    package let file: String
    package private(set) var words: [String] = []
    /// The bytes of each word, including its quotes.
    package private(set) var ranges: [Range<Int>] = []
    /// The offset after the terminator.
    package private(set) var end: Int = 0
    /// How many directives with this name precede it in the file.
    package private(set) var ordinal: Int = 0
    private(set) var terminator: Unicode.Scalar = ";"

    package var name: String { words.first ?? "" }
    /// The first argument.
    package var value: String { words.dropFirst().first ?? "" }
    package var start: Int { ranges.first?.lowerBound ?? end - 1 }

    /// The text as one argument.
    package static func quoted(_ text: String) -> String {
        if !text.isEmpty, text.allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "-_./".contains($0)) }) {
            return text
        }
        return "\"" + text.unicodeScalars.map { $0 == "\"" || $0 == "\\" ? "\\\($0)" : "\($0)" }.joined() + "\""
    }

    /// Splits a file by the rules of ngx_conf_read_token. It reports no syntax errors: that is the job of `nginx -t`.
    package static func all(in bytes: [UInt8], of file: String) -> [NginxDirective] {
        var directives: [NginxDirective] = []
        var counts: [String: Int] = [:]
        var (next, rest) = (NginxDirective(file: file), bytes[...])
        while let first = rest.first {
            let start = bytes.count - rest.count
            switch Unicode.Scalar(first) {
            case " ", "\t", "\r", "\n": rest.removeFirst()
            case "#": rest = rest.drop { $0 != UInt8(ascii: "\n") }
            case ";", "{", "}":
                rest.removeFirst()
                (next.terminator, next.end, next.ordinal) = (Unicode.Scalar(first), start + 1, counts[next.name] ?? 0)
                counts[next.name] = next.ordinal + 1
                directives.append(next)
                next = NginxDirective(file: file)
            case "\"", "'":
                rest.removeFirst()
                next.words.append(word(&rest) { byte, _ in byte == first })
                rest = rest.dropFirst()
            default:
                next.words.append(
                    word(&rest) { byte, previous in
                        " \t\r\n;".utf8.contains(byte) || (byte == UInt8(ascii: "{") && previous != UInt8(ascii: "$"))
                    })
            }
            if next.words.count > next.ranges.count { next.ranges.append(start..<bytes.count - rest.count) }
        }
        return directives
    }

    private static func word(_ rest: inout ArraySlice<UInt8>, until isEnd: (UInt8, UInt8?) -> Bool) -> String {
        var word: [UInt8] = []
        while let byte = rest.first, !isEnd(byte, word.last) {
            rest.removeFirst()
            guard byte == UInt8(ascii: "\\"), let escaped = rest.popFirst() else {
                word.append(byte)
                continue
            }
            word += "\"'\\".utf8.contains(escaped) ? [escaped] : [byte, escaped]
        }
        return String(decoding: word, as: UTF8.self)
    }
}
