/// The one rule for the encodings of files of text: whoever reads such a file reads UTF-8 without a byte order mark.
package enum PlainText {
    /// UTF-16, with or without a mark, becomes UTF-8, and a mark is dropped. Everything else stays as it is, be it text in
    /// another encoding or no text at all.
    package static func utf8(_ bytes: Secret) -> Secret {
        bytes.withBytes { buffer in
            if buffer.starts(with: [0xEF, 0xBB, 0xBF]) {
                return Secret(UnsafeRawBufferPointer(rebasing: buffer.dropFirst(3)))
            }
            guard let order = UTF16Order(of: buffer) else { return bytes }
            return utf8(buffer.dropFirst(order.markLength), isBigEndian: order.isBigEndian) ?? bytes
        }
    }

    /// How text is UTF-16.
    private struct UTF16Order {
        var isBigEndian: Bool
        /// In bytes; 0: there is no mark.
        var markLength: Int

        /// nil: the bytes are no UTF-16.
        init?(of bytes: UnsafeRawBufferPointer) {
            guard bytes.count % 2 == 0 else { return nil }
            if bytes.starts(with: [0xFF, 0xFE]) || bytes.starts(with: [0xFE, 0xFF]) {
                (isBigEndian, markLength) = (bytes[0] == 0xFE, 2)
                return
            }
            // Text has no NUL, but in UTF-16 each Latin letter has one: in front of it when the larger byte comes first.
            var zeros = (even: 0, odd: 0)
            for index in bytes.indices where bytes[index] == 0 {
                if index % 2 == 0 { zeros.even += 1 } else { zeros.odd += 1 }
                guard zeros.even == 0 || zeros.odd == 0 else { return nil }
            }
            guard zeros.even + zeros.odd > bytes.count / 4 else { return nil }
            (isBigEndian, markLength) = (zeros.even > 0, 0)
        }
    }

    /// nil: a half of a pair without the other.
    private static func utf8(_ bytes: Slice<UnsafeRawBufferPointer>, isBigEndian: Bool) -> Secret? {
        let units = stride(from: bytes.startIndex, to: bytes.endIndex - 1, by: 2).lazy.map { index -> UInt16 in
            let (first, second) = (UInt16(bytes[index]), UInt16(bytes[index + 1]))
            return isBigEndian ? first << 8 | second : second << 8 | first
        }
        var text: [UInt8] = []
        // No unit needs more than three bytes. An array that grows would leave unwiped copies behind.
        text.reserveCapacity(bytes.count / 2 * 3)
        let isDamaged = transcode(
            units.makeIterator(), from: UTF16.self, to: UTF8.self, stoppingOnError: true, into: { text.append($0) })
        let secret = Secret(copying: &text)
        return isDamaged ? nil : secret
    }
}
