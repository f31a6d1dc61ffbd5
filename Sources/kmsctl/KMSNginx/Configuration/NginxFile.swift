// SPDX-License-Identifier: Apache-2.0

/// The directives of one file, without those of the files that it includes.
///
/// A Lua block is one directive. The entries of a table, such as a `map`, are skipped: there can be millions, and their
/// keys can look like directives.
package struct NginxFile {
    static let tables: Set<String> = ["map", "geo", "split_clients", "types", "charset_map"]

    package private(set) var directives: [NginxDirective] = []
    /// Why the file cannot be balanced, with the line. The directives are then incomplete.
    package private(set) var fault: String?
    private var counts: [String: Int] = [:]

    /// - Parameter isTable: whether a table includes the file.
    package init(_ bytes: [UInt8], path: String, isTable: Bool = false) {
        var lexer = NginxLexer(bytes)
        var openBlocks: [(offset: Int, isTable: Bool)] = []
        while var terminator = lexer.next() {
            let isEntry = terminator == .semicolon && (openBlocks.last?.isTable ?? isTable)
            if isEntry, !lexer.isInclude { continue }
            let words = lexer.words.map { lexer.text(of: $0) }
            let name = words.first ?? ""
            switch terminator {
            case .openingBrace where name.hasSuffix("_by_lua_block"):
                lexer.skipLua()
                terminator = .semicolon
            case .openingBrace: openBlocks.append((lexer.position - 1, Self.tables.contains(name)))
            case .closingBrace:
                if openBlocks.popLast() == nil {
                    lexer.report("closes a block that is not open", at: lexer.position - 1)
                }
            case .semicolon: break
            }
            directives.append(
                NginxDirective(
                    file: path, words: words, ranges: lexer.words, end: lexer.position, ordinal: counts[name] ?? 0,
                    terminator: terminator))
            counts[name, default: 0] += 1
        }
        if let block = openBlocks.last { lexer.report("opens a block that is not closed", at: block.offset) }
        fault = lexer.fault.map { fault in
            let line = bytes[..<fault.offset].count { $0 == UInt8(ascii: "\n") } + 1
            return "line \(line) \(fault.predicate)"
        }
    }
}
