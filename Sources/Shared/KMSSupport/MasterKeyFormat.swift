// SPDX-License-Identifier: Apache-2.0
/// The two forms of kmsd's master key file: hexadecimal digits, or a line that starts with the passphrase scheme.
package enum MasterKeyFormat {
    package static var digits: Int { 64 }
    package static var scheme: String { "scrypt" }

    package static func matches(_ content: Secret) -> Bool {
        (try? SecretText.word(content))?.withBytes { bytes in
            bytes.starts(with: (scheme + "$").utf8)
                || (bytes.count == digits && bytes.allSatisfy { Character(Unicode.Scalar($0)).isHexDigit })
        } ?? false
    }
}
