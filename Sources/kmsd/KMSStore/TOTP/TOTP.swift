// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
package import KMSSupport
package import OpenSSLCrypto

/// The codes of RFC 6238, with the parameters that every authenticator app supports: HMAC-SHA1, 6 digits, 30 seconds.
package enum TOTP {
    /// The length of a secret in bytes, as RFC 4226 recommends.
    package static var secretLength: Int { 20 }

    package static func step(at seconds: Int64) -> Int64 { seconds / 30 }

    package static func code(_ secret: Secret, step: Int64, in context: LibraryContext) throws -> Secret {
        let mac = try MessageAuthentication.code(
            step.bigEndianBytes, .hmac(.sha1), keyType: .hmac, key: secret, in: context)
        // The dynamic truncation of RFC 4226, section 5.3.
        let number = Int64(bigEndianBytes: mac.dropFirst(Int((mac.last ?? 0) & 0x0F)).prefix(4)) & 0x7FFF_FFFF
        return Secret(String(1_000_000 + number % 1_000_000).utf8.dropFirst())
    }

    /// The Base32 of RFC 4648, for a multiple of five bytes.
    package static func base32(_ secret: Secret) -> Secret {
        let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".utf8)
        var text = secret.withBytes { bytes in
            (0..<bytes.count / 5 * 8).map { index -> UInt8 in
                let group = Int64(bigEndianBytes: bytes.dropFirst(index / 8 * 5).prefix(5))
                return alphabet[Int(group >> (35 - index % 8 * 5) & 31)]
            }
        }
        return Secret(copying: &text)
    }
}

/// A code as a user typed it, ignoring case, blanks and hyphens.
package struct TypedCode: Sendable {
    let text: Secret

    package init(_ typed: String) { text = Secret(typed.uppercased().filter { !$0.isWhitespace && $0 != "-" }) }

    package var isRecoveryCode: Bool { text.count == 16 }
}

extension Int64 {
    var bigEndianBytes: [UInt8] { withUnsafeBytes(of: bigEndian) { Array($0) } }

    init(bigEndianBytes bytes: some Sequence<UInt8>) { self = bytes.reduce(0) { $0 << 8 | Int64($1) } }
}
