internal import KMSSupport

/// Text with PEM blocks (RFC 7468) as people have it: indented, with blank lines, in quotation marks, in one line, or with
/// `\n` written out, in small letters, or with the dashes of a word processor. The borders of a block say where its lines
/// were, and OpenSSL gets a clean one.
enum PEMText {
    struct Block {
        let label: String
        /// Clean PEM.
        let text: Secret

        /// What must be readable by its label. Others, such as parameters, are passed over.
        var isOfKnownKind: Bool {
            ["CERTIFICATE", "PRIVATE KEY", "PUBLIC KEY", "REQUEST"].contains { label.hasSuffix($0) }
        }
    }

    private struct Border {
        let isBegin: Bool
        let label: String
        let start: Int
        let end: Int
    }

    /// - Throws: `KeyFileError` when one of them lacks a border, or what stands between.
    static func blocks(in text: Secret) throws(KeyFileError) -> (blocks: [Block], hasOtherText: Bool) {
        try withHyphens(withLineEnds(text)).withBytes { (bytes) throws(KeyFileError) in
            var blocks: [Block] = []
            var position = 0
            var hasOtherText: Bool = false
            while let begin = border(in: bytes, from: position) {
                let number = blocks.count + 1
                guard begin.isBegin else {
                    throw .damaged("PEM block \(number) lacks its BEGIN line; there is only END \(begin.label)")
                }
                guard let end = border(in: bytes, from: begin.end), !end.isBegin, end.label == begin.label else {
                    throw .damaged("PEM block \(number) has no matching END line")
                }
                guard let text = clean(begin.label, bytes[begin.end..<end.start]) else {
                    throw .damaged("PEM block \(number) is empty")
                }
                blocks.append(Block(label: begin.label, text: text))
                hasOtherText = hasOtherText || !isAnnotation(bytes[position..<begin.start])
                position = end.end
            }
            return (blocks, hasOtherText || (!blocks.isEmpty && !isAnnotation(bytes[position...])))
        }
    }

    /// Whether the text around a block is only punctuation, comments, or what openssl(1) prints about the block.
    private static func isAnnotation(_ text: Slice<UnsafeRawBufferPointer>) -> Bool {
        let headings: [String] = ["Certificate:", "Certificate Request:", "Bag Attributes", "subject=", "issuer="]
        var isInDescription: Bool = false
        for line in text.split(whereSeparator: { $0 == UInt8(ascii: "\n") || $0 == UInt8(ascii: "\r") }) {
            let hasWord: Bool = line.contains { (0x30...0x39).contains($0) || (0x41...0x5A).contains(capital($0)) }
            let isContinuation: Bool = isInDescription && line.first.map(isSpace) == true
            guard hasWord, !isContinuation, line.first != UInt8(ascii: "#") else { continue }
            guard headings.contains(where: { line.starts(with: $0.utf8) }) else { return false }
            isInDescription = true
        }
        return true
    }

    /// Base64 without boundary lines, as a block; nil for other text.
    static func block(ofBase64 text: Secret) -> Block? {
        let label = "DATA"
        let text = withLineEnds(text).withBytes { bytes in
            bytes.allSatisfy { isBase64($0) || isSpace($0) || isAround($0) } ? clean(label, bytes[...]) : nil
        }
        return text.map { Block(label: label, text: $0) }
    }

    // MARK: Borders

    /// The next `-----BEGIN label-----` or `-----END label-----` of something that has to do with keys. Other words
    /// between dashes are text.
    private static func border(in bytes: UnsafeRawBufferPointer, from position: Int) -> Border? {
        let dash = UInt8(ascii: "-")
        var index = position
        while index < bytes.count {
            guard bytes[index] == dash else {
                index += 1
                continue
            }
            let start = index
            while index < bytes.count, bytes[index] == dash { index += 1 }
            guard index - start >= 5 else { continue }
            guard let word = keyword(in: bytes, at: index),
                let (label, end) = label(in: bytes, from: index + word.utf8.count)
            else { continue }
            return Border(isBegin: word == "BEGIN ", label: label, start: start, end: end)
        }
        return nil
    }

    private static func keyword(in bytes: UnsafeRawBufferPointer, at index: Int) -> String? {
        ["BEGIN ", "END "].first { word in bytes[index...].starts(with: word.utf8, by: { capital($0) == $1 }) }
    }

    private static func label(in bytes: UnsafeRawBufferPointer, from start: Int) -> (String, end: Int)? {
        let dash = UInt8(ascii: "-")
        // A label may have a single hyphen.
        var end = start
        while end < bytes.count, end - start <= 64, !bytes[end...].starts(with: "-----".utf8) {
            guard isOfLabel(bytes[end]) else { return nil }
            end += 1
        }
        let label = String(decoding: bytes[start..<end].map(capital), as: UTF8.self)
        guard bytes[end...].starts(with: "-----".utf8), isKnown(label) else { return nil }
        while end < bytes.count, bytes[end] == dash { end += 1 }
        // `cat` joins two boundaries if a file has no final newline. The last five dashes belong to the second one.
        return (label, keyword(in: bytes, at: end) == nil ? end : end - 5)
    }

    private static func isOfLabel(_ byte: UInt8) -> Bool {
        switch capital(byte) {
        case 0x30...0x39, 0x41...0x5A, UInt8(ascii: " "), UInt8(ascii: "#"), UInt8(ascii: "-"), UInt8(ascii: "."): true
        default: false
        }
    }

    private static func capital(_ byte: UInt8) -> UInt8 { (0x61...0x7A).contains(byte) ? byte - 0x20 : byte }

    /// By its last word. A mail may have `-----BEGIN FORWARDED MESSAGE-----`.
    private static func isKnown(_ label: String) -> Bool {
        let nouns = ["CERTIFICATE", "KEY", "REQUEST", "CRL", "PKCS7", "CMS", "DATA", "PARAMETERS", "URI", "BLOCK"]
        return label.split(separator: " ").last.map { nouns.contains(String($0)) } ?? false
    }

    // MARK: What stands between

    /// One clean block; nil when there is nothing in it.
    private static func clean(_ label: String, _ body: Slice<UnsafeRawBufferPointer>) -> Secret? {
        var text: [UInt8] = []
        // An array that grows would leave unwiped copies behind.
        text.reserveCapacity(body.count + body.count / 64 + 2 * label.utf8.count + 64)
        text.append(contentsOf: "-----BEGIN \(label)-----\n".utf8)
        var rest = body
        var hasHeaders = false
        // `Proc-Type: 4,ENCRYPTED` and `DEK-Info: …`: each a name and one word.
        while true {
            var next = rest
            let name = word(&next)
            guard name.last == UInt8(ascii: ":") else { break }
            text.append(contentsOf: name)
            text.append(UInt8(ascii: " "))
            text.append(contentsOf: word(&next))
            text.append(0x0A)
            hasHeaders = true
            rest = next
        }
        if hasHeaders { text.append(0x0A) }
        var count = 0
        for byte in rest where !isSpace(byte) && !isAround(byte) {
            if count > 0, count % 64 == 0 { text.append(0x0A) }
            text.append(byte)
            count += 1
        }
        text.append(contentsOf: "\n-----END \(label)-----\n".utf8)
        let secret = Secret(copying: &text)
        return count > 0 ? secret : nil
    }

    private static func word(_ bytes: inout Slice<UnsafeRawBufferPointer>) -> Slice<UnsafeRawBufferPointer> {
        // A header's value has a comma.
        let isGap = { (byte: UInt8) in isSpace(byte) || isAround(byte) && byte != UInt8(ascii: ",") }
        bytes = bytes.drop(while: isGap)
        let word = bytes.prefix { !isGap($0) }
        bytes = bytes.dropFirst(word.count)
        return word
    }

    static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || (0x09...0x0D).contains(byte) }

    /// What editors, mails and source code put around lines: quotation marks, `>`, commas, and letters beyond ASCII such
    /// as the spaces of web pages.
    private static func isAround(_ byte: UInt8) -> Bool { "\"'`>,;".utf8.contains(byte) || byte >= 0x80 }

    private static func isBase64(_ byte: UInt8) -> Bool {
        switch byte {
        case 0x30...0x39, 0x41...0x5A, 0x61...0x7A, UInt8(ascii: "+"), UInt8(ascii: "/"), UInt8(ascii: "="): true
        default: false
        }
    }

    /// Makes line ends of `\n`, `\r` and `\t` as JSON, variables and source code have them. `\/` is JSON's slash, and
    /// the JSON libraries of .NET and Java write `+` and `=` as `\u002B` and `\u003d`.
    private static func withLineEnds(_ text: Secret) -> Secret {
        text.withBytes { bytes in
            let backslash = UInt8(ascii: "\\")
            guard bytes.contains(backslash) else { return text }
            var plain: [UInt8] = []
            plain.reserveCapacity(bytes.count)
            var isEscaped = false
            var rest = bytes[...]
            while let byte = rest.popFirst() {
                if byte == backslash {
                    isEscaped = true
                } else if isEscaped, byte == UInt8(ascii: "u"), rest.count >= 4,
                    let code = UInt8(String(decoding: rest.prefix(4), as: UTF8.self), radix: 16)
                {
                    plain.append(code)
                    rest = rest.dropFirst(4)
                    isEscaped = false
                } else {
                    plain.append(isEscaped && "nrt".utf8.contains(byte) ? 0x0A : byte)
                    isEscaped = false
                }
            }
            return Secret(copying: &plain)
        }
    }

    /// Makes a border's five hyphens of each dash, into which word processors turn them (U+2010 to U+2015).
    private static func withHyphens(_ text: Secret) -> Secret {
        text.withBytes { bytes in
            func isDash(at index: Int) -> Bool {
                index + 2 < bytes.count && bytes[index] == 0xE2 && bytes[index + 1] == 0x80
                    && (0x90...0x95).contains(bytes[index + 2])
            }
            let count = bytes.indices.count(where: isDash)
            guard count > 0 else { return text }
            var plain: [UInt8] = []
            plain.reserveCapacity(bytes.count + 2 * count)
            var index = 0
            while index < bytes.count {
                if isDash(at: index) {
                    plain.append(contentsOf: "-----".utf8)
                    index += 3
                } else {
                    plain.append(bytes[index])
                    index += 1
                }
            }
            return Secret(copying: &plain)
        }
    }
}
