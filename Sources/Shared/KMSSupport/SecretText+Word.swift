extension SecretText {
    /// An API key, which is one word. White space in it, lines that it is wrapped into, quotation marks around it and
    /// invisible characters mean nothing.
    ///
    /// - Parameter content: a whole file, or the value of a variable or setting.
    package static func word(_ content: Secret) throws(SecretTextError) -> Secret {
        try requireUTF8(content)
        var word: [UInt8] = []
        // An array that grows would leave unwiped copies behind.
        word.reserveCapacity(content.count * 2)
        var isWord = true
        _ = content.withBytes { bytes in
            transcode(bytes.makeIterator(), from: UTF8.self, to: UTF32.self, stoppingOnError: true) { unit in
                // Visible ASCII needs none of Unicode's slow tables.
                if (0x21...0x7E).contains(unit) { return word.append(UInt8(unit)) }
                guard let scalar = Unicode.Scalar(unit), !isInvisible(scalar) else { return }
                if scalar.properties.generalCategory == .control { isWord = false }
                // Pages and word processors have other quotation marks at the two ends.
                if !scalar.isASCII, scalar.properties.isQuotationMark {
                    word.append(UInt8(ascii: "\""))
                } else {
                    word += UTF8.encode(scalar) ?? UTF8.encodedReplacementCharacter
                }
            }
        }
        let whole = Secret(copying: &word)
        guard isWord else { throw .noWord }
        return try whole.withBytes { bytes throws(SecretTextError) in
            var rest = bytes[...]
            if let first = rest.first, rest.count > 1, first == rest.last, "\"'`".utf8.contains(first) {
                rest = rest.dropFirst().dropLast()
            }
            guard !rest.isEmpty else { throw .empty }
            return Secret(UnsafeRawBufferPointer(rebasing: rest))
        }
    }

    /// A password that a server checks, so that only one reading can be tried. It is read like `word`, except that one
    /// line keeps the spaces between its words.
    package static func phrase(_ content: Secret) throws(SecretTextError) -> Secret {
        let word = try word(content)
        guard let line = try? SecretText(content) else { return word }
        let phrase = unwrapped(line.secret)
        let wordCount = phrase.withBytes { $0.split(whereSeparator: isBlank).count }
        return wordCount > 1 ? phrase : word
    }

    /// An API key, a token or `NAME:PASSWORD`. Only that password can contain spaces.
    package static func credential(_ content: Secret) throws(SecretTextError) -> Secret {
        let parts = try phrase(content).withBytes { bytes in
            bytes.split(separator: UInt8(ascii: ":"), maxSplits: 1).map { Secret(UnsafeRawBufferPointer(rebasing: $0)) }
        }
        guard parts.count == 2, let name = try? word(parts[0]), let password = try? phrase(parts[1]),
            password.withBytes({ $0.contains(where: isBlank) })
        else { return try word(content) }
        return Secret(joining: [name, Secret(":"), password])
    }

    /// White space of every kind, and what pages and editors put between characters without showing it.
    private static func isInvisible(_ scalar: Unicode.Scalar) -> Bool {
        scalar.properties.isWhitespace || scalar.properties.isDefaultIgnorableCodePoint
    }
}
