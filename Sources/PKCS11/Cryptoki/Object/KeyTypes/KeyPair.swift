internal import CPKCS11
internal import KMSModel
internal import OpenSSLCrypto

/// Key pairs: a public key, and a private key unless the KMS holds only the public half.
enum KeyPairObjects {
    /// Stored with a pair whose public key was destroyed while the private one stays.
    static var hiddenPublicKey: String { "public-hidden" }

    /// Stored with a pair of which somebody brought the private key only: the public one that the KMS makes of it goes
    /// with it.
    static var impliedPublicKey: String { "public-implied" }

    /// Of what is kept with a pair, that which holds for the public key: its own, and what both have in common.
    static func publicAttributes(_ attributes: [String: [UInt8]]) -> [String: [UInt8]] {
        var own: [String: [UInt8]] = [:]
        for (name, value) in attributes where ObjectSource.sharedNames.contains(name) { own[name] = value }
        for (name, value) in attributes
        where name.hasPrefix(ObjectSource.publicPrefix)
            && name != hiddenPublicKey && name != impliedPublicKey
        {
            own[String(name.dropFirst(ObjectSource.publicPrefix.count))] = value
        }
        return own
    }

    static func make(_ source: ObjectSource) throws(CryptoError) -> [Object] {
        guard let info = source.description.publicKey else {
            throw CryptoError("the KMS returned no public key for it")
        }
        let (publicKey, identifier) = try PublicKey.identified(subjectPublicKeyInfo: info, in: source.context)
        let components = try publicKey.components()
        let id = source.storedID ?? identifier
        let kind = try publicKey.kind()
        let type = kind.keyType
        let facts = Object.KeyFacts(
            keyType: type, type: source.description.type, bits: kind.bits, curve: kind.curve,
            isEnabled: source.description.isEnabled, state: source.description.state,
            binding: source.description.binding, lastSeconds: source.description.lastSeconds,
            decryptionPaddings: source.description.decryptionPaddings)

        var objects: [Object] = []
        if source.description.attributes[hiddenPublicKey] == nil || source.description.isPublicOnly {
            var attributes = AttributeSet()
            attributes.setStorageAttributes(source, CKO_PUBLIC_KEY, isPrivate: false)
            attributes.setKeyAttributes(source, type, id: id)
            attributes.setPublicKeyAttributes(source, subjectPublicKeyInfo: info)
            try attributes.setComponents(components, kind)
            var facts = facts
            if type == CKK_RSA, !source.description.isPublicOnly {
                facts.privateHalf = try source.handle(CKO_PRIVATE_KEY)
            }
            objects.append(
                try source.object(
                    CKO_PUBLIC_KEY, attributes, key: facts,
                    prefix: source.description.isPublicOnly ? "" : ObjectSource.publicPrefix))
        }
        guard !source.description.isPublicOnly else { return objects }

        var attributes = AttributeSet()
        attributes.setStorageAttributes(source, CKO_PRIVATE_KEY, isPrivate: true)
        attributes.setKeyAttributes(source, type, id: id)
        attributes.setPrivateKeyAttributes(source, subjectPublicKeyInfo: info)
        // Hosts read the public parts from the private key when they see no certificate or public key: libp11 takes
        // modulus, exponent and EC point from here.
        try attributes.setComponents(components, kind)
        // Here CKA_VALUE is the expanded private key, which no KMS exports.
        if case .seeded = kind { attributes.setSecret(CKA_VALUE, isReadable: false) }
        for part in KeyPairType.of(kind.family).parts.secrets {
            attributes.setSecret(part, isReadable: source.isReadable)
        }
        objects.append(try source.object(CKO_PRIVATE_KEY, attributes, key: facts))
        return objects
    }
}

extension AttributeSet {
    /// The public components.
    fileprivate mutating func setComponents(_ components: PublicKey.Components, _ kind: KeyKind) throws(CryptoError) {
        switch components {
        case .rsa(let modulus, let exponent):
            set(CKA_MODULUS, modulus)
            set(CKA_MODULUS_BITS, CK_ULONG(kind.bits))
            set(CKA_PUBLIC_EXPONENT, exponent)
        case .ec(let parameters, let point):
            set(CKA_EC_PARAMS, parameters)
            set(CKA_EC_POINT, try DEROctetString.encode(point))
        case .seeded(let parameterSet, let bytes):
            set(CKA_PARAMETER_SET, SeedParts.number(of: parameterSet))
            set(CKA_VALUE, bytes)
        }
    }
}
