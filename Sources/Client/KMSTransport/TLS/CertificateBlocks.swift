// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import FoundationEssentials
import Glibc

/// Finds the certificates in a PEM text.
///
/// OpenSSL's reader needs a quarter of a first signature's instructions for the system's CAs. So it gets only the rest
/// of a text, from the first line that is not as the distributions write it.
package enum CertificateBlocks {
    private static var maximum: Int { 10_000 }

    /// Returns the content of each certificate block, or nil for a damaged block. It returns nil if the text is too large.
    package static func all(in pem: [UInt8]) -> [[UInt8]?]? {
        pem.withUnsafeBytes { bytes in
            var rest = bytes
            var blocks: [[UInt8]?] = []
            while blocks.count < maximum, let der = takeUsualBlock(from: &rest) { blocks.append(der) }
            return readByOpenSSL(rest, limit: maximum - blocks.count).map { blocks + $0 }
        }
    }

    /// Takes comments, and then a block whose lines have 64 characters. Any other text stays.
    private static func takeUsualBlock(from text: inout UnsafeRawBufferPointer) -> [UInt8]? {
        var rest = text
        var line = takeLine(from: &rest)
        while let comment = line, comment.isEmpty || comment.first == UInt8(ascii: "#") { line = takeLine(from: &rest) }
        guard line?.elementsEqual("-----BEGIN CERTIFICATE-----".utf8) == true else { return nil }
        var base64: [UInt8] = []
        while let line = takeLine(from: &rest) {
            if line.first == UInt8(ascii: "-") {
                guard line.elementsEqual("-----END CERTIFICATE-----".utf8), let der = decode(base64) else { return nil }
                text = rest
                return der
            }
            guard base64.count.isMultiple(of: 64), (1...64).contains(line.count) else { return nil }
            base64 += line
        }
        return nil
    }

    /// Foundation also accepts text after the padding, which OpenSSL refuses.
    private static func decode(_ base64: [UInt8]) -> [UInt8]? {
        guard let der = Data(base64Encoded: Data(base64)), !der.isEmpty else { return nil }
        let groups = (der.count + 2) / 3
        let padding = base64.suffix(3 * groups - der.count)
        guard base64.count == 4 * groups, padding.allSatisfy({ $0 == UInt8(ascii: "=") }) else { return nil }
        return Array(der)
    }

    private static func takeLine(from text: inout UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard let start = text.baseAddress, let end = memchr(start, 0x0A, text.count) else { return nil }
        let length = UnsafeRawPointer(end) - start
        text = UnsafeRawBufferPointer(rebasing: text[(length + 1)...])
        return UnsafeRawBufferPointer(start: start, count: length)
    }

    package static func readByOpenSSL(_ text: UnsafeRawBufferPointer, limit: Int) -> [[UInt8]?]? {
        guard !text.isEmpty else { return [] }
        guard let length = Int32(exactly: text.count), let input = BIO_new_mem_buf(text.baseAddress, length) else {
            return nil
        }
        defer { BIO_free_all(input) }
        var blocks: [[UInt8]?] = []
        while blocks.count < limit {
            var content: UnsafeMutablePointer<UInt8>?
            var count = 0
            ERR_set_mark()
            // This label also selects ordinary certificates. Without the callback, an encrypted block would prompt.
            let status = PEM_bytes_read_bio(
                &content, &count, nil, PEM_STRING_X509_TRUSTED, input, { _, _, _, _ in -1 }, nil)
            let error = ERR_peek_last_error()
            ERR_pop_to_mark()
            // The reason is in bits 0–22; this one is how the end of the input looks.
            if status != 1, Int32(truncatingIfNeeded: error & 0x7F_FFFF) == PEM_R_NO_START_LINE { break }
            blocks.append(status == 1 ? Array(UnsafeBufferPointer(start: content, count: count)) : nil)
            if status == 1 { CRYPTO_free(content, nil, 0) }
        }
        return blocks
    }
}
