// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport

/// The flags that a program wants for one object of a new key.
struct WantedFlags {
    let objectClass: CK_OBJECT_CLASS
    fileprivate var given: [CK_ATTRIBUTE_TYPE: Bool] = [:]
    /// The token's defaults, which yield to what the KMS can do.
    fileprivate var defaults: [CK_ATTRIBUTE_TYPE: Bool] = [:]

    init(_ draft: ObjectDraft) {
        objectClass = draft.objectClass
        for type in Self.types { given[type] = draft.flag(type) }
        for (row, isWanted) in draft.usages where !isWanted { defaults[row.attribute] = false }
        if defaults[CKA_SIGN] == false { defaults[CKA_SIGN_RECOVER] = false }
        if objectClass == CKO_PRIVATE_KEY { defaults[CKA_SENSITIVE] = true }
    }

    /// For a copy, which keeps the flags of its original.
    init(_ objectClass: CK_OBJECT_CLASS, like attributes: AttributeSet) {
        self.objectClass = objectClass
        for type in Self.types where attributes[type] != nil { given[type] = attributes.flag(type) }
    }

    fileprivate static var usages: [CK_ATTRIBUTE_TYPE] {
        [
            CKA_SIGN, CKA_VERIFY, CKA_DECRYPT, CKA_ENCRYPT, CKA_UNWRAP, CKA_WRAP, CKA_DERIVE, CKA_SIGN_RECOVER,
            CKA_VERIFY_RECOVER,
        ]
    }

    /// These restrict a key if they are true, and all others if they are false.
    fileprivate static var protections: [CK_ATTRIBUTE_TYPE] {
        [CKA_SENSITIVE, CKA_PRIVATE, CKA_WRAP_WITH_TRUSTED, CKA_ALWAYS_AUTHENTICATE]
    }

    fileprivate static var types: [CK_ATTRIBUTE_TYPE] {
        usages + protections + [CKA_EXTRACTABLE, CKA_DESTROYABLE, CKA_MODIFIABLE, CKA_COPYABLE]
    }
}

extension Token {
    /// Stores the flags that the KMS's own key would lack, and refuses a restriction that nothing can store.
    ///
    /// A key can get fewer permissions than were asked, because pkcs11-tool and others ask for every usage, while a cloud
    /// gives a key only one. It needs one of the usages, though.
    func keep(_ wanted: [WantedFlags], in specification: inout KeySpecification, _ what: String) throws(CKError) {
        let outcome = try perform(what, .creation, on: nil) { (backend, _) throws(BackendError) in
            try backend.outcome(of: specification)
        }
        guard var key = outcome else { return }
        if key.isChangeable { key.attributes.merge(specification.attributes) { $1 } }
        let source = ObjectSource(slotID: slotID, description: key, context: context)
        for face in wanted {
            let prefix = face.objectClass == CKO_PUBLIC_KEY ? ObjectSource.publicPrefix : ""
            let actual = source.flags(of: face.objectClass, prefix: prefix)
            if face.objectClass != CKO_PUBLIC_KEY { try requireUsage(of: face, in: actual, what) }
            for type in WantedFlags.types {
                guard let value = face.given[type] ?? face.defaults[type], actual[type] != nil,
                    actual.flag(type) != value
                else { continue }
                let restrictsKey = WantedFlags.protections.contains(type) ? value : !value
                guard restrictsKey || type == CKA_EXTRACTABLE else { continue }
                if key.isChangeable, let row = AttributeTable.row(type), let name = row.storedName {
                    specification.attributes[prefix + name] = row.stored([value ? CK_TRUE : CK_FALSE])
                } else if face.given[type] != nil {
                    let remedy = type == CKA_EXTRACTABLE ? "Omit it." : "Omit it, or set object_dir, which keeps it."
                    let reason = "this KMS cannot keep \(AttributeTable.name(of: type)) = \(value) with this key"
                    throw CKError(CKR_ATTRIBUTE_VALUE_INVALID, reason).advising(remedy)
                } else if face.objectClass != CKO_PUBLIC_KEY, [CKA_SIGN, CKA_DECRYPT].contains(type) {
                    Log.warning(
                        "\(what): this KMS also gives the key \(AttributeTable.name(of: type)), unless you set object_dir"
                    )
                }
            }
        }
    }

    private func requireUsage(of face: WantedFlags, in actual: AttributeSet, _ what: String) throws(CKError) {
        let asked = WantedFlags.usages.filter { face.given[$0] == true && actual[$0] != nil }
        let lacking = asked.filter { !actual.flag($0) }
        guard !lacking.isEmpty else { return }
        let reason = "this KMS cannot give this key " + lacking.map(AttributeTable.name).joined(separator: " and ")
        guard lacking == asked else { return Log.warning("\(what): \(reason); it gets the other usages") }
        throw CKError(CKR_TEMPLATE_INCONSISTENT, reason).advising("Choose another usage or key type.")
    }
}

extension ObjectSource {
    /// The flags of a key's object. They need no public key.
    fileprivate func flags(of objectClass: CK_OBJECT_CLASS, prefix: String) -> AttributeSet {
        var attributes = AttributeSet()
        attributes.setStorageAttributes(self, objectClass, isPrivate: objectClass != CKO_PUBLIC_KEY)
        switch objectClass {
        case CKO_PUBLIC_KEY: attributes.setPublicKeyAttributes(self, subjectPublicKeyInfo: [])
        case CKO_PRIVATE_KEY: attributes.setPrivateKeyAttributes(self, subjectPublicKeyInfo: [])
        default: attributes.setSecretKeyAttributes(self)
        }
        return withStoredValues(attributes, prefix: prefix)
    }
}
