internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// Generation of keys and key pairs, all at the KMS. Of a pair the draft is that of the public key.
enum KeyGeneration: MechanismFamily {
    static var mechanisms: [Mechanism] {
        KeyFamily.allCases.map { pair(.of($0)) } + [
            secret(CKM_AES_KEY_GEN, CKK_AES, 16...32, .bytes, needs: .generateAES),
            secret(CKM_DES2_KEY_GEN, CKK_DES2, 0...0, .none, needs: .generateDES3),
            secret(CKM_DES3_KEY_GEN, CKK_DES3, 0...0, .none, needs: .generateDES3),
            secret(CKM_HKDF_KEY_GEN, CKK_HKDF, 1...1_024, .bytes, needs: [.generateSecret, .deriveHKDF]),
            secret(CKM_GENERIC_SECRET_KEY_GEN, CKK_GENERIC_SECRET, 8...8_192, .bits, needs: .generateSecret),
        ]
            + HashTable.rows.map {
                secret($0.keyGeneration, $0.keyType, 1...1_024, .bytes, needs: .generateSecret)
            }
    }

    /// The ordinary generation of RSA keys, under the name on which some programs insist.
    static var x931: Mechanism { pair(.of(.rsa), as: CKM_RSA_X9_31_KEY_PAIR_GEN) }

    private static func pair(_ type: KeyPairType, as mechanism: CK_MECHANISM_TYPE? = nil) -> Mechanism {
        var row = Mechanism(mechanism ?? type.generator, [type.keyType], type.sizes, type.unit)
        row.traits = type.traits
        let make: Mechanism.MakeKey = { _, draft throws(CKError) in
            let kind = try type.parts.kind(draft)
            var specification = KeySpecification(name: nil, type: kind.objectType, operations: [])
            (specification.curve, specification.bits) = (kind.curve, kind.curve == nil ? kind.bits : nil)
            if case .rsa(_, let exponent) = kind { specification.publicExponent = exponent }
            return specification
        }
        row.generate = .init(flag: CKF_GENERATE_KEY_PAIR, needs: type.needs, make: make)
        return row
    }

    private static func secret(
        _ type: CK_MECHANISM_TYPE, _ keyType: CK_KEY_TYPE, _ sizes: ClosedRange<Int>, _ unit: Mechanism.SizeUnit,
        needs: Capabilities
    ) -> Mechanism {
        var row = Mechanism(type, [keyType], sizes, unit)
        let make: Mechanism.MakeKey = { _, draft throws(CKError) in
            guard let kind = SecretKeyType.of(keyType),
                let length = kind.fixedLength ?? draft.number(CKA_VALUE_LEN).flatMap({ Int(exactly: $0) }),
                kind.accepts(length: length)
            else { throw CKError(CKR_ATTRIBUTE_VALUE_INVALID) }
            var specification = KeySpecification(name: nil, type: kind.type, operations: [])
            specification.bits = length * 8
            return specification
        }
        row.generate = .init(flag: CKF_GENERATE, needs: needs, make: make)
        return row
    }
}
