/// Text that a user wrote for a program to read: TOML, JSON.
package enum GivenText {
    /// It is in no encoding that can be told from others.
    package struct Failure: Error, Sendable {
        /// From 1.
        package var line: Int
        package var reason: String
        package var remedy: String
    }

    /// In UTF-8 without a byte order mark; a lone CR, with which old programs end lines, is an LF.
    ///
    /// - Throws: for text in another encoding than UTF-8 and UTF-16, and for what is no text.
    package static func utf8(_ bytes: [UInt8]) throws(Failure) -> [UInt8] {
        var text = PlainText.utf8(Secret(bytes)).withBytes { Array($0) }
        // A program in C would take what follows a NUL for no part of the text.
        if let nul = text.firstIndex(of: 0) {
            throw Failure(line: line(of: nul, in: text), reason: "a NUL byte", remedy: "is this a text file?")
        }
        do throws(UTF8.ValidationError) {
            _ = try UTF8Span(validating: text.span)
        } catch {
            throw Failure(
                line: line(of: error.byteOffsets.lowerBound, in: text),
                reason: "text that is not UTF-8, perhaps Windows-1252", remedy: "save the file as UTF-8")
        }
        for index in text.indices where text[index] == 0x0D && text.dropFirst(index + 1).first != 0x0A {
            text[index] = 0x0A
        }
        return text
    }

    private static func line(of index: Int, in text: [UInt8]) -> Int {
        text[..<index].reduce(1) { $1 == 0x0A ? $0 + 1 : $0 }
    }
}
