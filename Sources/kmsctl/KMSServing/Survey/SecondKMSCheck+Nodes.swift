// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSBackend

extension SecondKMSCheck {
    /// How a node's objects differ from those of the first node.
    package static func differences(
        _ expected: [KeyDescription], _ found: [KeyDescription], signingAtOne: [KeyDescription]
    ) -> [String] {
        let expectedByID = Dictionary(expected.map { ($0.id, $0) }) { first, _ in first }
        let foundIDs = Set(found.map(\.id))
        let changed = found.filter { key in expectedByID[key.id].map { !$0.worksLike(key) } ?? false }
        let kinds = [
            ("it lacks", expected.filter { !foundIDs.contains($0.id) }),
            ("it also has", found.filter { expectedByID[$0.id] == nil }),
            ("name, state or operations differ for", changed),
            ("only one node can sign with", signingAtOne),
        ]
        return kinds.filter { !$0.1.isEmpty }.map { words, keys in
            "\(words) " + Output.firstFew(keys.map { "\"\($0.name)\"" })
        }
    }
}

extension KeyDescription {
    fileprivate func worksLike(_ other: KeyDescription) -> Bool {
        name == other.name && isEnabled == other.isEnabled && state == other.state && operations == other.operations
            && publicKey == other.publicKey
    }
}
