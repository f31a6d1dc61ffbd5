// SPDX-License-Identifier: Apache-2.0

/// What the administrator lets a renewer do with keys that have existed outside the KMS.
package struct ImportedKeyPolicy: Codable, Equatable, Sendable {
    package enum Choice: String, Codable, Sendable {
        case keep, replace
        /// The default: replace the key, unless a fallback KMS depends on it.
        case automatic

        /// A renewer of 0.2.0 kept every key, and later releases have stored that as `undecided`.
        package init(from decoder: any Decoder) throws {
            let word = try decoder.singleValueContainer().decode(String.self)
            guard let choice = word == "undecided" ? .keep : Choice(rawValue: word) else {
                throw DecodingError.dataCorrupted(
                    .init(codingPath: decoder.codingPath, debugDescription: "unknown choice"))
            }
            self = choice
        }
    }

    package var general: Choice
    /// The exceptions, by the names of their keys.
    package var sites: [String: Choice] = [:]

    package init(_ general: Choice) { self.general = general }

    package func choice(forKey name: String) -> Choice { sites[name] ?? general }
}
