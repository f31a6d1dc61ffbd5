// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport

/// `NAME`, or `NAME/VERSION`, which is the KMS ID and the CKA_ID of a version. Both parts are safe in a URL's path.
struct KeyVersion: Hashable, Sendable {
    let name: String
    let version: String?

    /// Returns nil for other characters than ASCII letters, digits, `-` and `_`.
    init?(_ parts: some Collection<Substring>) {
        func isAllowed(_ character: Character) -> Bool {
            character.isASCII && (character.isLetter || character.isNumber || character == "-" || character == "_")
        }
        guard let first = parts.first, parts.count <= 2,
            parts.allSatisfy({ (1...127).contains($0.utf8.count) && $0.allSatisfy(isAllowed) })
        else { return nil }
        name = String(first)
        version = parts.dropFirst().first.map(String.init)
    }

    init?(_ text: String) { self.init(text.split(separator: "/", omittingEmptySubsequences: false)) }

    var text: String { version.map { "\(name)/\($0)" } ?? name }
}

/// What a backend remembers about key versions, so that a signature takes one request and a search by ID no listing.
final class VersionCache: Sendable {
    /// The entries of the setting `keys`.
    let entries: Set<KeyVersion>
    /// The version that has each name as its label.
    let current: Locked<[String: String]>
    let descriptions: Locked<[KeyID: KeyDescription]> = Locked([:])

    /// If several entries name versions of one key, the last one gets the key's name as its label.
    init(entries: [KeyVersion]) {
        self.entries = Set(entries)
        let whole = Set(entries.filter { $0.version == nil }.map(\.name))
        current = Locked(Dictionary(entries.filter { !whole.contains($0.name) }.map { ($0.name, $0.text) }) { $1 })
    }
}
