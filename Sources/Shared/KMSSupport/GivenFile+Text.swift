// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials

extension GivenFile {
    /// The file's text in UTF-8, without a byte order mark. A lone CR becomes an LF.
    ///
    /// Foundation reads UTF-8, and UTF-16 as Notepad and PowerShell save it. It cannot open a pipe again, so that must be UTF-8.
    package func text() throws(Failure) -> Secret {
        var encoding = String.Encoding.utf8
        let text =
            canReopen
            ? try? String(contentsOfFile: path, usedEncoding: &encoding) : String(bytes: bytes, encoding: .utf8)
        // UTF-16 without a mark is valid UTF-8, and C would end the text at its first NUL.
        guard let text, !text.utf8.contains(0) else {
            throw Failure(Self.conversionAdvice(hasNUL: bytes.contains(0)))
        }
        var utf8 = Array(text.utf8)
        for index in utf8.indices where utf8[index] == 0x0D && utf8.dropFirst(index + 1).first != 0x0A {
            utf8[index] = 0x0A
        }
        return Secret(copying: &utf8)
    }

    /// For a file that can be text or binary, such as a key: its text if it is text, and else its bytes.
    package mutating func takeContent() -> Secret {
        let binary = Secret(bytes)
        defer { bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        return (try? text()) ?? binary
    }

    /// The end of a sentence that begins with the file's name.
    static func conversionAdvice(hasNUL: Bool) -> String {
        let encoding = hasNUL ? "UTF-16" : "WINDOWS-1252"
        return "is not UTF-8 text; if it is \(encoding), convert it with `iconv -f \(encoding) -t UTF-8`"
    }
}
