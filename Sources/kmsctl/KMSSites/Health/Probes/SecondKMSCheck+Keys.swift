// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSModel

extension SecondKMSCheck {
    /// A key for which a second KMS must sign.
    package struct ServedKey {
        package let name: String
        package let publicKey: [UInt8]
        /// The limit of the first KMS. While that KMS is down, it is unknown, so the fallback must make every signature.
        let binding: AlgorithmBinding?

        package init(name: String, publicKey: [UInt8], binding: AlgorithmBinding?) {
            self.name = name
            self.publicKey = publicKey
            self.binding = binding
        }

        /// Returns the key's name in the fallback.
        package func test(in fallback: FallbackSlot) throws(CommandFailure) -> String {
            do {
                return try fallback.testSignatures(ofKey: name, publicKey: publicKey, binding: binding)
            } catch {
                throw CommandFailure(error)
            }
        }
    }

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
