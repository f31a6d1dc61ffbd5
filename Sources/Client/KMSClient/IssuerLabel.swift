// SPDX-License-Identifier: Apache-2.0

/// The label of an intermediate that the KMS stores with a leaf certificate.
enum IssuerLabel {
    static func text(_ number: Int, of leaf: String) -> String { "\(leaf) issuer \(number)" }

    /// The leaf's name, if the label has the form of an intermediate's.
    static func leafName(of label: String) -> String? {
        guard let space = label.lastIndex(of: " "), UInt8(label[space...].dropFirst()) != nil,
            label[..<space].hasSuffix(" issuer")
        else { return nil }
        return String(label[..<space].dropLast(" issuer".count))
    }
}
