// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials

/// The fields of `custom_metadata` that hold the rest of a certificate's chain.
///
/// The object's value is the leaf. So one request stores the whole chain, and reading it needs no EXPORT permission.
package enum ChainMetadata {
    /// The field for the notes on a chain.
    package static var notes: String { "chain-notes" }

    private static var prefix: String { "issuers-" }
    package static var maxFieldBytes: Int { 4_096 }

    package static func isField(_ name: String) -> Bool { name == notes || name.hasPrefix(prefix) }

    /// Splits the PEM of the DER certificates into numbered fields.
    package static func fields(issuers: [[UInt8]]) -> [String: String] {
        let text: [UInt8] = issuers.flatMap {
            "-----BEGIN CERTIFICATE-----\(Data($0).base64EncodedString())-----END CERTIFICATE-----".utf8
        }
        let parts = stride(from: 0, to: text.count, by: maxFieldBytes).enumerated().map { index, start in
            (prefix + "\(index + 1)", String(decoding: text[start...].prefix(maxFieldBytes), as: UTF8.self))
        }
        return Dictionary(parts) { first, _ in first }
    }

    /// Returns the DER certificates, or nil if the fields are damaged.
    package static func issuers(in metadata: [String: String]?) -> [[UInt8]]? {
        var (text, number): ([UInt8], Int) = ([], 1)
        while let part = metadata?[prefix + "\(number)"] {
            text += part.utf8.filter { $0 > 0x20 }
            number += 1
        }
        // Each block has three parts between dashes: BEGIN, the base64, and END.
        let parts = text.split { $0 == UInt8(ascii: "-") }
        let found = stride(from: 1, to: parts.count, by: 3).compactMap { Data(base64Encoded: Data(parts[$0])) }
        return parts.count == 3 * found.count ? found.map(Array.init) : nil
    }
}
