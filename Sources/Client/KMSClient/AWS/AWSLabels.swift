// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSSupport

/// The label by which each object was found. AWS tells the aliases of a key only with the permission to list all aliases,
/// and a key that has lost its alias must keep its label in a running program.
final class AWSLabels: Sendable {
    struct Entry: Sendable {
        /// An alias, a key ID or an ARN; nil: the key has no alias, so its label is in a tag or is its ID.
        var label: String?
        var readsTags: Bool
        /// The key had no older alias when its aliases were listed.
        var isMain: Bool
    }

    private let entries = Locked<[KeyID: Entry]>([:])

    subscript(key: KeyID) -> Entry? { entries.withLock { $0[key] } }

    /// One object for each alias. The first has the key's own `KeyID`, so a new alias changes no handle.
    ///
    /// - Parameter aliases: all aliases of the key, the oldest first.
    func assign(aliases: [String], to key: KeyDescription, readsTags: Bool) -> [KeyDescription] {
        var objects = [key.labelled(aliases.first, id: key.id)]
        objects += aliases.dropFirst().map { key.labelled($0, id: AWSKeyName(key.id.text, label: $0).key) }
        entries.withLock { entries in
            for object in objects {
                entries[object.id] = Entry(
                    label: aliases.isEmpty ? nil : object.name, readsTags: readsTags, isMain: object.id == key.id)
            }
        }
        return objects
    }

    /// The object for one name of a key whose aliases are unknown. The first name gets the key's own `KeyID`.
    func assign(_ label: String, to key: KeyDescription, readsTags: Bool) -> KeyDescription {
        let id = entries.withLock { entries -> KeyID in
            let isFirst = entries[key.id].map { $0.label == label } ?? true
            let id = isFirst ? key.id : AWSKeyName(key.id.text, label: label).key
            entries[id] = Entry(label: label, readsTags: readsTags, isMain: entries[id]?.isMain ?? false)
            return id
        }
        return key.labelled(label, id: id)
    }

    func rename(_ key: KeyID, to label: String) { entries.withLock { $0[key]?.label = label } }
}

extension KeyDescription {
    /// - Parameter label: replaces the name, and the label in the key's tags; nil: both stay.
    func labelled(_ label: String?, id: KeyID) -> KeyDescription {
        var object = self
        object.id = id
        guard let label else { return object }
        object.name = label
        object.attributes["label"] = nil
        return object
    }
}
