// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import Glibc
package import KMSSupport

/// OpenSSL's own reader refuses a block that is indented, on one line or has literal `\n`, as YAML files and secret stores
/// make them. It also skips an indented second certificate silently. So blocks are found here, and OpenSSL decodes them.
extension PEM {
    package struct Block: Sendable {
        package let label: String
        /// Its place in the text, with both boundaries.
        package let range: Range<Int>
        /// The value of the header `DEK-Info`, if the block is encrypted as RFC 1421 says.
        let cipher: String?
        /// Nil unless its body is base64.
        package let content: Secret?
    }

    private struct Boundary {
        let isBegin: Bool
        let label: String
        let range: Range<Int>
    }

    /// - Throws: `KeyFileError` if a block lacks a boundary.
    package static func blocks(in text: Secret) throws(KeyFileError) -> [Block] {
        try text.withBytes { bytes throws(KeyFileError) in
            var blocks: [Block] = []
            while let begin = try boundary(in: bytes, from: blocks.last?.range.upperBound ?? 0) {
                let number = blocks.count + 1
                guard begin.isBegin else {
                    throw .damaged("PEM block \(number) lacks its BEGIN line; there is only END \(begin.label)")
                }
                guard let end = try boundary(in: bytes, from: begin.range.upperBound), !end.isBegin,
                    end.label == begin.label
                else { throw .damaged("PEM block \(number) has no matching END line") }
                let (cipher, content) = decode(bytes[begin.range.upperBound..<end.range.lowerBound])
                let range = begin.range.lowerBound..<end.range.upperBound
                blocks.append(Block(label: begin.label, range: range, cipher: cipher, content: content))
            }
            return blocks
        }
    }

    /// The next boundary of something that has to do with keys. A mail can have `-----BEGIN FORWARDED MESSAGE-----`.
    private static func boundary(in bytes: UnsafeRawBufferPointer, from start: Int) throws(KeyFileError) -> Boundary? {
        let nouns = [
            "CERTIFICATE", "KEY", "REQUEST", "CRL", "PKCS7", "PKCS12", "CMS", "DATA", "PARAMETERS", "URI", "BLOCK",
        ]
        let dashes = "-----".utf8
        var (isComment, index) = (false, start)
        while index < bytes.count {
            defer { index += 1 }
            let byte = bytes[index]
            if index == 0 || bytes[index - 1] == 0x0A { isComment = byte == UInt8(ascii: "#") }
            // A word processor puts a dash beyond ASCII there.
            guard !isComment, byte == UInt8(ascii: "-") || byte >= 0x80 else { continue }
            let rest = bytes[(index + 1)...]
            guard let word = ["BEGIN ", "END "].first(where: { rest.starts(with: $0.utf8) }) else { continue }
            let name = rest.dropFirst(word.utf8.count).prefix(64).prefix { (0x20..<0x7F).contains($0) && $0 != 0x2D }
            let label = String(decoding: name, as: UTF8.self)
            guard nouns.contains(where: label.hasSuffix) else { continue }
            guard bytes[start...index].suffix(5).elementsEqual(dashes), bytes[name.endIndex...].starts(with: dashes)
            else { throw .damaged("its line \(word)\(label) needs five plain hyphens on each side") }
            return Boundary(isBegin: word == "BEGIN ", label: label, range: index - 4..<name.endIndex + 5)
        }
        return nil
    }

    /// Decodes base64 that can have white space, literal `\n` and `\r`, and the headers of an encrypted key.
    static func decode(_ body: Slice<UnsafeRawBufferPointer>) -> (cipher: String?, content: Secret?) {
        var text = Array(body)
        var output = [UInt8](repeating: 0, count: text.count + 80)
        defer { text.withUnsafeMutableBytes { Secret.wipe($0) } }
        defer { output.withUnsafeMutableBytes { Secret.wipe($0) } }
        for index in text.indices.dropLast() where text[index] == 0x5C && "nr".utf8.contains(text[index + 1]) {
            (text[index], text[index + 1]) = (0x0A, 0x0A)
        }
        let header = text.offset(of: "DEK-Info:").map { text[($0 + 9)...].drop(while: isSpace).prefix { !isSpace($0) } }
        let base64 = text[(header?.endIndex ?? 0)...]
        // OpenSSL would take a hyphen for the end.
        guard let length = Int32(exactly: base64.count), !base64.contains(0x2D), let decoder = EVP_ENCODE_CTX_new()
        else { return (nil, nil) }
        defer { EVP_ENCODE_CTX_free(decoder) }
        var (count, last) = (Int32(0), Int32(0))
        EVP_DecodeInit(decoder)
        let content = output.withUnsafeMutableBufferPointer { output -> Secret? in
            guard let start = output.baseAddress,
                base64.withUnsafeBufferPointer({ EVP_DecodeUpdate(decoder, start, &count, $0.baseAddress, length) })
                    >= 0,
                EVP_DecodeFinal(decoder, start + Int(count), &last) == 1, count + last > 0
            else { return nil }
            return Secret(UnsafeRawBufferPointer(start: start, count: Int(count + last)))
        }
        return (header.map { String(decoding: $0, as: UTF8.self) }, content)
    }

    static func isSpace(_ byte: UInt8) -> Bool { byte == 0x20 || (0x09...0x0D).contains(byte) }

    /// Whether the blocks are part of another document, and not only between comments and what openssl(1) prints about them.
    package static func hasOtherText(_ text: Secret, than blocks: [Block]) -> Bool {
        let headings = ["Certificate:", "Certificate Request:", "Bag Attributes", "subject=", "issuer="]
        let gaps = zip([0] + blocks.map(\.range.upperBound), blocks.map(\.range.lowerBound) + [text.count])
        return text.withBytes { bytes in
            gaps.contains { start, end in
                var isInDescription = false
                for line in bytes[start..<end].split(whereSeparator: { $0 == 0x0A || $0 == 0x0D }) {
                    let isContinuation = isInDescription && line.first.map(isSpace) == true
                    guard line.contains(where: { isalnum(Int32($0)) != 0 }), !isContinuation, line.first != 0x23
                    else { continue }
                    guard headings.contains(where: { line.starts(with: $0.utf8) }) else { return true }
                    isInDescription = true
                }
                return false
            }
        }
    }
}
