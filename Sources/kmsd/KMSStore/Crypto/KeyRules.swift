package import FortanixAPI
package import KMSModel

/// What is possible with each type of object, and what a new object may do when its request does not say.
package enum KeyRules {
    /// RSA moduli in bits.
    package static var rsaBits: ClosedRange<Int> { 2048...4096 }
    /// For refusals.
    static var rsaBitsSentence: String { "RSA keys have \(rsaBits.lowerBound) to \(rsaBits.upperBound) bits" }

    /// Every operation that makes sense for the type.
    ///
    /// - Parameter curve: of an EC key; nil allows what any curve can do.
    package static func operations(
        _ type: ObjectType, _ curve: EllipticCurve?, publicOnly: Bool
    ) -> KeyOperations {
        let common: [KeyOperation] = [.export, .appManageable, .highVolume]
        let pair = KeyFamily(type, curve)?.row.operations ?? []
        let own: [KeyOperation] =
            switch type.category {
            case .keyPair: pair.map { $0.publicTwin ?? $0 } + (publicOnly ? [] : pair)
            case .certificate: [.verify, .encrypt, .wrapKey]
            case .secretKey where type == .hmac: [.macGenerate, .macVerify, .deriveKey]
            case .secretKey where type == .secret: [.deriveKey]
            // The official client asks for DERIVEKEY with DES3 too, whenever it makes a key.
            case .secretKey: [.encrypt, .decrypt, .wrapKey, .unwrapKey, .deriveKey, .macGenerate, .macVerify]
            case .opaque, .unsupported: []
            }
        return KeyOperations(own + common)
    }

    /// Refuses a key that this machine's OpenSSL cannot compute with.
    package static func refuse(_ obstacle: String?) throws(KMSError) {
        if let obstacle { throw .badRequest("On kmsd's machine, \(obstacle); run kmsd on a newer system") }
    }

    /// Every operation but HIGHVOLUME, which drops audit records. Only imported data, which is stored to be read again,
    /// gets EXPORT: a public key, certificate, secret or opaque object.
    package static func defaultOperations(
        _ type: ObjectType, _ curve: EllipticCurve?, publicOnly: Bool, generated: Bool
    ) -> KeyOperations {
        var values = operations(type, curve, publicOnly: publicOnly).values
        values.remove(.highVolume)
        let isData: Bool = publicOnly || [.certificate, .secret, .opaque].contains(type)
        if generated || !isData { values.remove(.export) }
        return KeyOperations(values)
    }

    /// - Parameter isImport: the official client asks for the same operations whether it imports a key pair or its
    ///   public half. There SIGN beside VERIFY, DECRYPT beside ENCRYPT and UNWRAPKEY beside WRAPKEY are dropped.
    /// - Throws: 400 when an operation is unknown or impossible for the object.
    package static func checked(
        _ wanted: KeyOperations, _ type: ObjectType, _ curve: EllipticCurve?, publicOnly: Bool, isImport: Bool = false
    ) throws(KMSError) -> KeyOperations {
        if let unknown = wanted.unknown.first {
            throw .badRequest("Field \"key_ops\": there is no operation \(unknown.prefix(64).quoted)")
        }
        var wanted = wanted.values
        if publicOnly, isImport { wanted = wanted.filter { [wanted] in $0.publicTwin.map(wanted.contains) != true } }
        let possible = operations(type, curve, publicOnly: publicOnly).values
        for operation in KeyOperation.allCases where wanted.contains(operation) && !possible.contains(operation) {
            let name = curve.map { $0.family == .weierstrass ? type.rawValue : $0.rawValue } ?? type.rawValue
            let object = publicOnly && type != .certificate ? "an \(name) public key" : name
            throw .badRequest("Field \"key_ops\": \(operation.rawValue) is not possible with \(object)")
        }
        return KeyOperations(wanted)
    }

    /// Policies of a new RSA object: as asked for, else OAEP for encryption and anything for signatures.
    package static func rsaOptions(bits: Int, exponent: Int, wanted: RSAOptions?) -> RSAOptions {
        var options = RSAOptions(keySize: bits, publicExponent: exponent)
        options.encryptionPolicy = wanted?.encryptionPolicy ?? [.init(padding: .init("OAEP"))]
        options.signaturePolicy = wanted?.signaturePolicy ?? [.init(padding: nil)]
        return options
    }
}
