// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import KMSModel

/// The attributes of a key reference's URI.
package struct ReferenceURI {
    private var attributes: [Substring: String] = [:]

    package init(_ uri: String) {
        for part in uri.dropFirst("pkcs11:".count).split(whereSeparator: { ";?&".contains($0) }) {
            let halves = part.split(separator: "=", maxSplits: 1)
            guard halves.count == 2, let value = PercentCoding.decode(String(halves[1])) else { continue }
            attributes[halves[0]] = String(decoding: value, as: UTF8.self)
        }
    }

    /// The label, or else the ID as text.
    package var name: String? { attributes["object"] ?? attributes["id"] }
    package var token: String? { attributes["token"] }
    package var publicKey: [UInt8]? { attributes["x-public-key"].flatMap { Data(base64Encoded: $0) }.map(Array.init) }
}
