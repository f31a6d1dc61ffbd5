// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSServing
import KMSSupport

/// Changes single directives, and keeps every other byte.
package struct ConfigurationEditor {
    private let contents: [String: [UInt8]]
    private var changes: [String: [Range<Int>: [UInt8]]] = [:]

    package init(_ contents: [String: [UInt8]]) { self.contents = contents }

    package var files: [String] { changes.keys.sorted() }

    /// The first argument as it is written.
    package func argument(of directive: NginxDirective) -> String {
        String(decoding: contents[directive.file]?[directive.ranges[1]] ?? [], as: UTF8.self)
    }

    package mutating func setArgument(of directive: NginxDirective, to text: String) {
        changes[directive.file, default: [:]][directive.ranges[1]] = Array(text.utf8)
    }

    /// The text gets a line of its own if `next` has one, with the same indentation and line ending.
    package mutating func insert(_ text: String, before next: NginxDirective) {
        let before = (contents[next.file] ?? [])[..<next.start].reversed()
        let indentation = before.prefix(while: " \t".utf8.contains)
        let ending = ["\r\n", "\n"].first { before.dropFirst(indentation.count).starts(with: $0.utf8.reversed()) }
        let firstLineEnding = before.count == indentation.count ? "\n" : nil
        let separator: [UInt8] = (ending ?? firstLineEnding).map { Array($0.utf8) + indentation.reversed() } ?? [0x20]
        changes[next.file, default: [:]][next.start..<next.start] = text.utf8 + separator
    }

    /// The inverse of `insert`.
    package mutating func remove(_ directive: NginxDirective) {
        let space = (contents[directive.file] ?? [])[directive.end...].prefix(while: " \t\r\n".utf8.contains)
        changes[directive.file, default: [:]][directive.start..<directive.end + space.count] = []
    }

    package func result(for file: String) -> [UInt8] {
        let old = contents[file] ?? []
        var (new, position): ([UInt8], Int) = ([], 0)
        for (range, bytes) in (changes[file] ?? [:]).sorted(by: { $0.key.lowerBound < $1.key.lowerBound }) {
            new += old[position..<range.lowerBound] + bytes
            position = range.upperBound
        }
        return new + old[position...]
    }

    package func apply(in transaction: Transaction) throws {
        try Progress.each(files, "editing files") { file in
            guard (try? GivenFile(path: file, limit: 64 << 20).bytes) == contents[file] else {
                throw CommandFailure(
                    .input, "\(file) has changed since kmsctl read it", remedy: "Run the command again.")
            }
            try transaction.write(result(for: file), to: file)
        }
    }
}
