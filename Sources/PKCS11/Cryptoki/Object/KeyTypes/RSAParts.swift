// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// The components of RSA keys (mechanisms specification 2.1.2 and 2.1.3).
enum RSAParts: KeyPairParts {
    static var publicRules: [AttributeRule] {
        [
            AttributeRule(CKA_MODULUS, [.createNeeds, .generateForbids]),
            AttributeRule(CKA_MODULUS_BITS, [.createForbids, .generateNeeds]),
            AttributeRule(CKA_PUBLIC_EXPONENT, .createNeeds),
        ]
    }

    static var privateRules: [AttributeRule] {
        [AttributeRule(CKA_MODULUS, .part), AttributeRule(CKA_PUBLIC_EXPONENT, .optionalPart)]
            + secrets.map { AttributeRule($0, $0 == CKA_PRIVATE_EXPONENT ? .part : .optionalPart) }
    }

    static var secrets: [CK_ATTRIBUTE_TYPE] {
        [CKA_PRIVATE_EXPONENT, CKA_PRIME_1, CKA_PRIME_2, CKA_EXPONENT_1, CKA_EXPONENT_2, CKA_COEFFICIENT]
    }

    static func kind(_ draft: ObjectDraft) throws(CKError) -> KeyKind {
        // Of an odd number OpenSSL makes a key that is one bit shorter.
        guard let bits = draft.number(CKA_MODULUS_BITS).flatMap({ Int(exactly: $0) }), KeySizes.rsa.contains(bits),
            bits.isMultiple(of: 2)
        else {
            Log.error(
                "C_GenerateKeyPair: CKA_MODULUS_BITS must be an even number from \(KeySizes.rsa.lowerBound) to "
                    + "\(KeySizes.rsa.upperBound)")
            throw CKError(CKR_ATTRIBUTE_VALUE_INVALID)
        }
        let digits = (draft[CKA_PUBLIC_EXPONENT] ?? [1, 0, 1]).drop { $0 == 0 }
        guard (1...4).contains(digits.count) else { throw CKError(CKR_ATTRIBUTE_VALUE_INVALID) }
        let exponent = digits.reduce(0) { $0 << 8 | Int($1) }
        guard exponent >= 3, exponent % 2 == 1 else { throw CKError(CKR_ATTRIBUTE_VALUE_INVALID) }
        return .rsa(bits: bits, exponent: exponent)
    }

    static func publicKey(_ draft: ObjectDraft) -> PublicKey.Components {
        .rsa(modulus: draft[CKA_MODULUS] ?? [], exponent: draft[CKA_PUBLIC_EXPONENT] ?? [])
    }

    static func privateKey(_ draft: ObjectDraft) throws(CKError) -> PrivateKey.Components {
        // OpenSSL cannot find the primes from the exponents, and a KMS takes no key without them.
        guard draft[CKA_PRIME_1] != nil, draft[CKA_PRIME_2] != nil else {
            throw CKError(CKR_TEMPLATE_INCOMPLETE, "CKA_PRIME_1 or CKA_PRIME_2 is missing")
        }
        return .rsa(
            PrivateKey.RSA(
                modulus: draft[CKA_MODULUS] ?? [], publicExponent: draft[CKA_PUBLIC_EXPONENT] ?? [1, 0, 1],
                privateExponent: Secret(draft[CKA_PRIVATE_EXPONENT] ?? []), prime1: draft.secret(CKA_PRIME_1),
                prime2: draft.secret(CKA_PRIME_2), exponent1: draft.secret(CKA_EXPONENT_1),
                exponent2: draft.secret(CKA_EXPONENT_2), coefficient: draft.secret(CKA_COEFFICIENT)))
    }
}
