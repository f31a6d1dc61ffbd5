package import KMSModel

/// A security object in terms that every KMS shares; the token makes PKCS#11 objects of it.
package struct KeyDescription: Sendable, Hashable {
    package var id: KeyID
    /// Empty for a transient key.
    package var name: String
    package var type: ObjectType
    /// The KMS's name for a type or a curve that the module cannot use.
    package var unsupportedType: String?
    /// In bits.
    package var bits: Int?
    package var curve: EllipticCurve?
    package var binding: AlgorithmBinding?
    /// The only paddings with which the KMS lets this key decrypt; nil: all that it has.
    package var decryptionPaddings: [PaddingRule]?
    package var operations: KeyOperations
    /// false: somebody has switched it off, and it does nothing.
    package var isEnabled: Bool
    package var state: ObjectState
    /// Only the public half, or a certificate, is stored.
    package var isPublicOnly: Bool
    package var isNeverExportable: Bool
    /// The credential may change and delete it.
    package var isManageable: Bool
    /// The KMS refuses to delete it until an administrator allows that.
    package var isProtected: Bool = false
    /// `attributes` can be kept with it.
    package var isChangeable: Bool
    /// Made inside the KMS.
    package var isLocal: Bool
    /// DER SubjectPublicKeyInfo.
    package var publicKey: [UInt8]?
    /// The DER certificate.
    package var value: [UInt8]?
    /// What `setCertificates` stored with this leaf certificate.
    package var chainNotes: String?
    /// CKA_CHECK_VALUE of a secret key: 3 bytes.
    package var checkValue: [UInt8]?
    /// What PKCS#11 knows of an object and the KMS has no field for, by the names of `StoredAttribute`: "id", "label",
    /// "subject" … Fortanix keeps them in `custom_metadata`, each with "pkcs11-" before its name.
    package var attributes: [String: [UInt8]]
    /// All of Fortanix's `custom_metadata`, because a change replaces the entries of others too.
    package var metadata: [String: String]?
    /// Activation and deactivation, when set, in seconds since the epoch.
    package var startSeconds: Int64?
    package var endSeconds: Int64?
    /// A later version with the same key pair signs in its place until then; `Int64.max` if that never expires.
    package var renewedUntil: Int64?
    /// The KMS has deactivated the key permanently, so that a later expiry date would not help.
    package var hasFinalState: Bool = false
    /// The key whose name this one took in a rotation, if the KMS links them.
    package var predecessor: KeyID?

    /// RFC 3339, if the KMS tells. The module only compares it, and kmsctl parses it.
    package var creationTime: String?

    package init(id: KeyID, name: String, type: ObjectType, operations: KeyOperations) {
        self.id = id
        self.name = name
        self.type = type
        self.operations = operations
        isEnabled = true
        state = .active
        isPublicOnly = false
        isNeverExportable = true
        isManageable = true
        isChangeable = true
        isLocal = false
        attributes = [:]
    }

    /// For everything that its operations allow.
    package var isUsable: Bool { isEnabled && state == .active }

    /// CKA_LABEL.
    package var label: [UInt8] { attributes["label"] ?? Array(name.utf8) }

    /// Sorts the oldest key first. Within one second, the module's names for keys with a taken label grow with time.
    package var creationOrder: String { (creationTime ?? "") + (attributes["label"] == nil ? "" : " " + name) }
}

/// A padding that a key's policy allows.
package enum PaddingRule: Sendable, Hashable {
    case only(RSAPadding)
    case oaepWithAnyHash

    package func allows(_ padding: RSAPadding) -> Bool {
        if case .oaep = padding, self == .oaepWithAnyHash { return true }
        return self == .only(padding)
    }
}
