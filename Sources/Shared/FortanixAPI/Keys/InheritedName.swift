// SPDX-License-Identifier: Apache-2.0

/// A CKA_ID or CKA_LABEL that a rotation may have passed on, so that it must select only the current key.
///
/// kmsd moves the label, and leaves the ID with the replaced key. DSM's API says that the new key gets the old key's
/// metadata, so a rotation outside kmsctl leaves both on two keys. A name that no current key has stays.
package struct InheritedName: Hashable {
    /// The field of `custom_metadata`.
    private let field: String
    private let text: String

    /// Returns a replaced key without the names that a current key holds, and any other key unchanged.
    package static func removed<Failure>(
        from key: Sobject, isHeld: (InheritedName) throws(Failure) -> Bool
    ) throws(Failure) -> Sobject {
        guard key.links?.replacement != nil else { return key }
        var result = key
        for name in names(of: key) where try isHeld(name) { result.customMetadata?[name.field] = nil }
        return result
    }

    /// The names of those keys that are the last of a series of rotations.
    package static func held(among objects: some Sequence<Sobject>) -> Set<InheritedName> {
        Set(objects.filter { $0.links?.replacement == nil && $0.links?.replaced != nil }.flatMap(names))
    }

    private static func names(of key: Sobject) -> [InheritedName] {
        guard key.objType != .certificate else { return [] }
        return [PKCS11Metadata.id, PKCS11Metadata.label].compactMap { field in
            key.customMetadata?[field].map { InheritedName(field: field, text: $0) }
        }
    }

    /// The parameter of a key list that finds the objects with this name.
    package var filter: (name: String, value: String) { ("custom_metadata.\(field)", text) }
}
