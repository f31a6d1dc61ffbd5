/// A secret as a file holds it. One rule for all of them: the encoding, a byte order mark, line ends and blank lines mean
/// nothing.
///
/// This is a password or passphrase: what else is on its line can be typed, so it counts. `word` is for API keys.
package struct SecretText: Sendable {
    /// In UTF-8, as it is typed at a terminal.
    package let secret: Secret
    /// The file is neither UTF-8 nor UTF-16 and was taken for Windows-1252. That is right for Western European languages
    /// only, so whoever sets a secret should be told.
    package let isGuess: Bool

    /// - Parameter content: the whole file.
    package init(_ content: Secret) throws(SecretTextError) {
        guard let (text, isGuess) = PlainText.utf8(content).withBytes({ SecretText.decode($0) }) else { throw .notText }
        secret = try text.withBytes { bytes throws(SecretTextError) in try SecretText.line(bytes) }
        self.isGuess = isGuess
        guard secret.withBytes({ !$0.contains { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F } }) else { throw .notText }
    }

    /// The only line that is not blank.
    private static func line(_ text: UnsafeRawBufferPointer) throws(SecretTextError) -> Secret {
        var lines = text.split(whereSeparator: isLineEnd)
        if lines.count > 1 { lines.removeAll { $0.allSatisfy(isBlank) } }
        guard let line = lines.first else { throw .empty }
        guard lines.count == 1 else { throw .severalLines }
        return Secret(UnsafeRawBufferPointer(rebasing: line))
    }

    private static func isLineEnd(_ byte: UInt8) -> Bool { byte == 0x0A || byte == 0x0D }
    static func isBlank(_ byte: UInt8) -> Bool { byte == 0x20 || byte == 0x09 }

    // MARK: What was meant

    /// White space or quotation marks are around the secret. They are part of it, which not everybody means.
    package var hasWrapping: Bool { SecretText.unwrapped(secret).count < secret.count }

    static func unwrapped(_ secret: Secret) -> Secret {
        secret.withBytes { bytes in
            var rest = bytes[...]
            while let blank = blanks.first(where: { rest.ends(with: $0) }) { rest = rest.dropLast(blank.count) }
            while let blank = blanks.first(where: { rest.starts(with: $0) }) { rest = rest.dropFirst(blank.count) }
            for marks in marks {
                guard let first = marks.first(where: { rest.starts(with: $0) }),
                    let last = marks.first(where: { rest.ends(with: $0) }), rest.count > first.count + last.count
                else { continue }
                rest = rest.dropFirst(first.count).dropLast(last.count)
                break
            }
            return Secret(UnsafeRawBufferPointer(rebasing: rest))
        }
    }

    /// In UTF-8. The last one is the space that does not break, which word processors make.
    private static var blanks: [[UInt8]] { [[0x20], [0x09], [0xC2, 0xA0]] }

    /// What stands on either side of a quotation: the plain marks, of which both are the same, and the typographic ones
    /// (U+2018 to U+201F, U+00AB, U+00BB), which each language pairs in its own way.
    private static var marks: [[[UInt8]]] {
        [[[0x22]], [[0x27]], (0x98...0x9F).map { [0xE2, 0x80, $0] } + [[0xC2, 0xAB], [0xC2, 0xBB]]]
    }

    /// Why the content of a file is none that could be set; nil: it could.
    package static func problem(_ content: Secret) -> SecretTextError? {
        do throws(SecretTextError) {
            _ = try SecretText(content)
            return nil
        } catch {
            return error
        }
    }

    /// All that a file may have been taken for when its secret was set, the likeliest first. Earlier versions took the
    /// bytes as they were: kmsd without all line ends, kmsctl without the last one. What they set stays valid. Last comes
    /// the secret without what is wrapped around it.
    package static func readings(of content: Secret) -> [Secret] {
        let former = content.withBytes { bytes in
            var withoutLast = bytes[...]
            if withoutLast.last == 0x0A { withoutLast.removeLast() }
            if withoutLast.last == 0x0D { withoutLast.removeLast() }
            let end = bytes.lastIndex { !isLineEnd($0) }.map { $0 + 1 } ?? 0
            return [bytes[..<end], withoutLast].map { Secret(UnsafeRawBufferPointer(rebasing: $0)) }
        }
        let text = (try? SecretText(content))?.secret
        var readings: [Secret] = []
        for reading in [text].compactMap(\.self) + former + [text.map(unwrapped)].compactMap(\.self)
        where !reading.isEmpty && !readings.contains(reading) {
            readings.append(reading)
        }
        return readings
    }

    // MARK: Encodings

    /// nil: this is no text.
    private static func decode(_ bytes: UnsafeRawBufferPointer) -> (text: Secret, isGuess: Bool)? {
        if let text = utf8(bytes, UTF8.self) { return (text, false) }
        // Half a character of UTF-16 is missing, or half of a pair.
        guard !bytes.starts(with: [0xFF, 0xFE]), !bytes.starts(with: [0xFE, 0xFF]) else { return nil }
        return utf8(bytes.lazy.map(windows1252), UTF16.self).map { ($0, true) }
    }

    /// nil: the units are not text in that encoding.
    private static func utf8<Source: Unicode.Encoding>(
        _ units: some Collection<Source.CodeUnit>, _: Source.Type
    ) -> Secret? {
        var text: [UInt8] = []
        // No unit needs more than three bytes. An array that grows would leave unwiped copies behind.
        text.reserveCapacity(units.count * 3)
        let isDamaged = transcode(
            units.makeIterator(), from: Source.self, to: UTF8.self, stoppingOnError: true, into: { text.append($0) })
        let secret = Secret(copying: &text)
        return isDamaged ? nil : secret
    }

    /// In UTF-16. The five bytes without a meaning become half of a surrogate pair, which is an error there.
    private static func windows1252(_ byte: UInt8) -> UInt16 {
        (0x80..<0xA0).contains(byte) ? windows1252Extras[Int(byte) - 0x80] : UInt16(byte)
    }

    /// What Windows-1252 has where Latin-1 has control characters.
    private static var windows1252Extras: [UInt16] {
        [
            0x20AC, 0xD800, 0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021,
            0x02C6, 0x2030, 0x0160, 0x2039, 0x0152, 0xD800, 0x017D, 0xD800,
            0xD800, 0x2018, 0x2019, 0x201C, 0x201D, 0x2022, 0x2013, 0x2014,
            0x02DC, 0x2122, 0x0161, 0x203A, 0x0153, 0xD800, 0x017E, 0x0178,
        ]
    }
}

/// Why a file holds no secret that somebody could type.
package enum SecretTextError: Error, Sendable {
    case empty, severalLines, notText, noWord

    /// What the file does, for a sentence that begins with its name.
    package var reason: String {
        switch self {
        case .empty: "is empty"
        case .severalLines: "has more than one line"
        case .notText: "contains bytes that are not text"
        case .noWord: "contains control characters"
        }
    }
}

extension Slice<UnsafeRawBufferPointer> {
    fileprivate func ends(with end: [UInt8]) -> Bool { suffix(end.count).elementsEqual(end) }
}
