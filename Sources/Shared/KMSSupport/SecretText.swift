/// A password or passphrase as a file holds it. Line ends and blank lines mean nothing.
///
/// What else is on its line can be typed, so it counts. `word` is for API keys.
package struct SecretText: Sendable {
    /// In UTF-8, as it is typed at a terminal.
    package let secret: Secret

    /// - Parameter content: the whole file, from `GivenFile.takeContent`.
    package init(_ content: Secret) throws(SecretTextError) {
        try Self.requireUTF8(content)
        secret = try content.withBytes { bytes throws(SecretTextError) in try SecretText.line(bytes) }
        guard secret.withBytes({ !$0.contains { $0 < 0x20 && $0 != 0x09 || $0 == 0x7F } }) else { throw .noWord }
    }

    static func requireUTF8(_ content: Secret) throws(SecretTextError) {
        try content.withBytes { bytes throws(SecretTextError) in
            guard !bytes.contains(0) else { throw .notUTF8(hasNUL: true) }
            let isDamaged = transcode(bytes.makeIterator(), from: UTF8.self, to: UTF8.self, stoppingOnError: true) {
                _ in
            }
            if isDamaged { throw .notUTF8(hasNUL: false) }
        }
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
        // Neither a String nor an array that has grown can be wiped.
        var scalars: [Unicode.Scalar] = []
        scalars.reserveCapacity(secret.count)
        defer { scalars.withUnsafeMutableBytes { Secret.wipe($0) } }
        return secret.withBytes { bytes in
            _ = transcode(bytes.makeIterator(), from: UTF8.self, to: UTF32.self, stoppingOnError: false) {
                scalars.append(Unicode.Scalar($0) ?? "?")
            }
            var text = scalars.drop(while: \.properties.isWhitespace)
            while text.last?.properties.isWhitespace == true { text = text.dropLast() }
            // Languages pair their typographic marks in many ways.
            if text.count > 2, let first = text.first, let last = text.last, first.properties.isQuotationMark,
                last.properties.isQuotationMark, first == last || !(first.isASCII || last.isASCII)
            {
                text = text.dropFirst().dropLast()
            }
            let before = scalars[..<text.startIndex].reduce(0) { $0 + UTF8.width($1) }
            let after = scalars[text.endIndex...].reduce(0) { $0 + UTF8.width($1) }
            return Secret(UnsafeRawBufferPointer(rebasing: bytes.dropFirst(before).dropLast(after)))
        }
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

    /// What the file's secret can be, the likeliest first. Other programs, and our first releases, have encrypted with its bytes as
    /// they are, without all final line ends or without the last one. Last comes the secret without what is wrapped around it.
    package static func readings(of file: inout GivenFile) -> (readings: [Secret], problem: SecretTextError?) {
        let bytes = Secret(file.bytes)
        let content = file.takeContent()
        return (readings(of: content, bytes: bytes), problem(content))
    }

    package static func readings(of content: Secret, bytes: Secret) -> [Secret] {
        let raw = bytes.withBytes { bytes in
            var withoutLast = bytes[...]
            if withoutLast.last == 0x0A { withoutLast.removeLast() }
            if withoutLast.last == 0x0D { withoutLast.removeLast() }
            let end = bytes.lastIndex { !isLineEnd($0) }.map { $0 + 1 } ?? 0
            return [bytes[..<end], withoutLast].map { Secret(UnsafeRawBufferPointer(rebasing: $0)) }
        }
        let text = (try? SecretText(content))?.secret
        var readings: [Secret] = []
        for reading in [text].compactMap(\.self) + raw + [text.map(unwrapped)].compactMap(\.self)
        where !reading.isEmpty && !readings.contains(reading) {
            readings.append(reading)
        }
        return readings
    }
}

/// Why a file holds no secret that somebody could type.
package enum SecretTextError: Error, Sendable, Equatable {
    case empty, severalLines, noWord
    case notUTF8(hasNUL: Bool)

    /// What the file does, for a sentence that begins with its name.
    package var reason: String {
        switch self {
        case .empty: "is empty"
        case .severalLines: "has more than one line"
        case .notUTF8(let hasNUL): GivenFile.conversionAdvice(hasNUL: hasNUL)
        case .noWord: "contains control characters"
        }
    }
}
