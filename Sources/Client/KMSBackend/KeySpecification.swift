package import KMSModel

/// A key that is to be: for generation, import, unwrapping, derivation and copying.
package struct KeySpecification: Sendable {
    /// Unique at the KMS; nil for a transient key.
    package var name: String?
    package var type: ObjectType
    /// In bits.
    package var bits: Int?
    package var curve: EllipticCurve?
    /// RSA; nil: 65537.
    package var publicExponent: Int?
    /// The wanted padding and hash, for a KMS with `fixedAlgorithms`.
    package var binding: AlgorithmBinding?
    /// The KMS's own number of the algorithm. It takes precedence over `binding`.
    package var algorithmNumber: UInt?
    package var operations: KeyOperations
    package var isTransient: Bool
    /// A program imports a public key without its private key.
    package var isPublicOnly: Bool = false
    /// Whether the key starts without the KMS's protection against deletion, if the KMS has one.
    package var isDestroyable: Bool = false
    /// As `KeyDescription.attributes`.
    package var attributes: [String: [UInt8]]

    package init(name: String?, type: ObjectType, operations: KeyOperations, isTransient: Bool = false) {
        self.name = name
        self.type = type
        self.operations = operations
        self.isTransient = isTransient
        attributes = [:]
    }

    package static var storageRemedy: String {
        "Set object_dir in the module's configuration to keep IDs, labels and certificates in a directory."
    }

    /// For `Backend.outcome`.
    package func outcome(with operations: KeyOperations, storesAttributes: Bool) -> KeyDescription {
        var key = KeyDescription(id: KeyID(""), name: name ?? "", type: type, operations: operations)
        key.isChangeable = storesAttributes
        return key
    }

    /// Whether a key's next version inherits this attribute. The others describe one key pair.
    package static func isInherited(_ attribute: String) -> Bool {
        !["id", "subject", "date", "local", "always-sensitive", "hidden", "implied"].contains(
            where: attribute.hasSuffix)
    }

    /// Whether a value says nothing. An empty list of mechanisms allows none.
    package static func isBlank(_ attribute: String, _ value: [UInt8]) -> Bool {
        value.isEmpty && !attribute.hasSuffix("allowed-mechanisms")
    }

    /// Whether programs find or understand a key by this attribute.
    private static func isMeaningful(_ attribute: String) -> Bool {
        [
            "label", "id", "subject", "start-date", "end-date", "key-type", "key-gen-mechanism", "allowed-mechanisms",
            "always-authenticate",
        ]
        .contains(attribute.hasPrefix("public-") ? String(attribute.dropFirst(7)) : attribute)
    }

    /// For a KMS that stores no attributes: fails if the key would lose one by which programs find or understand it.
    package func requireNoAttributes(butLabel label: String, id: String, doing: String) throws(BackendError) {
        let kept = ["label": label, "id": id]
        let lost = attributes.first { attribute, value in
            let attribute = attribute.hasPrefix("public-") ? String(attribute.dropFirst(7)) : attribute
            return Self.isMeaningful(attribute) && !Self.isBlank(attribute, value)
                && kept[attribute].map { Array($0.utf8) } != value
        }
        guard let lost else { return }
        throw BackendError(
            .invalid, "\(doing): the KMS cannot store \"\(lost.key)\" with a key, whose id is \(id)",
            remedy: Self.storageRemedy)
    }
}

/// What is to change; nil: stays as it is.
package struct KeyChanges: Sendable {
    package var name: String?
    package var operations: KeyOperations?
    /// All of them, not only those that change.
    package var attributes: [String: [UInt8]]?
    /// `KeyDescription.metadata`, if the key was read a moment ago. It saves a request.
    package var metadata: [String: String]?

    package init(to current: KeyDescription? = nil) { metadata = current?.metadata }
}
