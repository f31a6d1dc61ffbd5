// SPDX-License-Identifier: Apache-2.0
internal import KMSModel

/// Base64 with the URL alphabet and without padding (RFC 7515 section 2). It leaves no copy of a secret behind.
package enum Base64URL {
    package static func encode(_ bytes: UnsafeRawBufferPointer) -> [UInt8] {
        var text = [UInt8](repeating: 0, count: Base64.length(bytes.count))
        Base64.write(bytes, to: &text)
        while text.last == UInt8(ascii: "=") { text.removeLast() }
        for index in text.indices {
            if text[index] == UInt8(ascii: "+") { text[index] = UInt8(ascii: "-") }
            if text[index] == UInt8(ascii: "/") { text[index] = UInt8(ascii: "_") }
        }
        return text
    }

    package static func text(_ bytes: [UInt8]) -> String {
        String(decoding: bytes.withUnsafeBytes(encode), as: UTF8.self)
    }

    package static func decode(_ text: some StringProtocol) -> [UInt8]? { decode(text.utf8) }

    /// Also accepts standard Base64.
    package static func decode(_ text: some Collection<UInt8>) -> [UInt8]? {
        var standard = [UInt8](repeating: UInt8(ascii: "="), count: (text.count + 3) / 4 * 4)
        defer { standard.withUnsafeMutableBytes { Secret.wipe($0) } }
        for (index, byte) in text.enumerated() {
            standard[index] =
                byte == UInt8(ascii: "-") ? UInt8(ascii: "+") : byte == UInt8(ascii: "_") ? UInt8(ascii: "/") : byte
        }
        return standard.withUnsafeBufferPointer(Base64.read)
    }
}
