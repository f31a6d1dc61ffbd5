// SPDX-License-Identifier: Apache-2.0

/// A directive and its position in a file. The end of a block is a directive without words.
package struct NginxDirective: Hashable {
    package let file: String
    package let words: [String]
    /// The bytes of each word, including its quotes.
    package let ranges: [Range<Int>]
    /// The offset after the terminator.
    package let end: Int
    /// How many directives with this name precede it in the file.
    package let ordinal: Int
    let terminator: NginxLexer.Terminator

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

    /// The directives that can be found in a file, even if it is unbalanced.
    package static func all(in bytes: [UInt8], of file: String) -> [NginxDirective] {
        NginxFile(bytes, path: file).directives
    }
}
