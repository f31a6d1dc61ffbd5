// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// The components of keys with a `ParameterSet` (PKCS#11 3.2).
enum SeedParts: KeyPairParts {
    static var publicRules: [AttributeRule] {
        [
            AttributeRule(CKA_PARAMETER_SET, [.createNeeds, .generateNeeds]),
            AttributeRule(CKA_VALUE, [.createNeeds, .generateForbids]),
        ]
    }

    /// A KMS imports the seed. The expanded key in CKA_VALUE is only checked.
    static var privateRules: [AttributeRule] {
        [
            AttributeRule(CKA_PARAMETER_SET, .part), AttributeRule(CKA_SEED, .part),
            AttributeRule(CKA_VALUE, .optionalPart),
        ]
    }

    static var secrets: [CK_ATTRIBUTE_TYPE] { [CKA_SEED] }

    static func kind(_ draft: ObjectDraft) throws(CKError) -> KeyKind { .seeded(try set(of: draft)) }

    static func publicKey(_ draft: ObjectDraft) throws(CKError) -> PublicKey.Components {
        .seeded(try set(of: draft), bytes: draft[CKA_VALUE] ?? [])
    }

    static func privateKey(_ draft: ObjectDraft) throws(CKError) -> PrivateKey.Components {
        .seeded(try set(of: draft), seed: Secret(draft[CKA_SEED] ?? []))
    }

    /// CKA_PARAMETER_SET counts a family's sets from 1.
    static func number(of set: ParameterSet) -> CK_ULONG {
        CK_ULONG(set.family.row.parameterSets.prefix { $0 != set }.count + 1)
    }

    private static func set(of draft: ObjectDraft) throws(CKError) -> ParameterSet {
        let sets = try draft.pairType().family.row.parameterSets
        guard let set = sets.first(where: { number(of: $0) == draft.number(CKA_PARAMETER_SET) }) else {
            throw CKError(CKR_PARAMETER_SET_NOT_SUPPORTED, CKA_PARAMETER_SET, "is unknown")
        }
        return set
    }
}
