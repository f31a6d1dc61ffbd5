// SPDX-License-Identifier: Apache-2.0

/// What the administrator lets a renewer do with keys that have existed outside the KMS.
package struct ImportedKeyPolicy: Codable, Equatable, Sendable {
    package enum Choice: String, Codable, Sendable {
        case keep, replace
        /// The default: replace the key, unless a fallback KMS depends on it.
        case automatic
        /// The renewer was set up by a version that kept every key.
        case undecided
    }

    package var general: Choice
    /// The exceptions, by the names of their keys.
    package var sites: [String: Choice] = [:]

    package init(_ general: Choice) { self.general = general }

    package func choice(forKey name: String) -> Choice { sites[name] ?? general }
}
