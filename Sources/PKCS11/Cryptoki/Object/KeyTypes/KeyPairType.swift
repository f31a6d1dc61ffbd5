// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import OpenSSLCrypto

/// What PKCS#11 says about one `KeyFamily`.
struct KeyPairType: Sendable {
    let family: KeyFamily
    let keyType: CK_KEY_TYPE
    let parts: any KeyPairParts.Type
    let generator: CK_MECHANISM_TYPE
    let sizes: ClosedRange<Int>
    var unit: Mechanism.SizeUnit = .bits
    var traits: CK_FLAGS = 0
    /// What the backend needs in order to generate it.
    let needs: Capabilities

    static func of(_ family: KeyFamily) -> KeyPairType {
        let namedCurve = CKF_EC_F_P | CKF_EC_OID | CKF_EC_CURVENAME
        return switch family {
        case .rsa:
            KeyPairType(
                family: family, keyType: CKK_RSA, parts: RSAParts.self, generator: CKM_RSA_PKCS_KEY_PAIR_GEN,
                sizes: KeySizes.rsa, needs: .generateRSA)
        case .weierstrass:
            KeyPairType(
                family: family, keyType: CKK_EC, parts: CurveParts.self, generator: CKM_EC_KEY_PAIR_GEN,
                sizes: KeySizes.ec, traits: ECDSA.traits, needs: .generateEC)
        case .edwards:
            KeyPairType(
                family: family, keyType: CKK_EC_EDWARDS, parts: CurveParts.self, generator: CKM_EC_EDWARDS_KEY_PAIR_GEN,
                sizes: KeySizes.edwards, traits: namedCurve, needs: .generateEdwards)
        case .montgomery:
            KeyPairType(
                family: family, keyType: CKK_EC_MONTGOMERY, parts: CurveParts.self,
                generator: CKM_EC_MONTGOMERY_KEY_PAIR_GEN, sizes: KeySizes.edwards, traits: namedCurve,
                needs: .generateMontgomery)
        case .mldsa:
            KeyPairType(
                family: family, keyType: CKK_ML_DSA, parts: SeedParts.self, generator: CKM_ML_DSA_KEY_PAIR_GEN,
                sizes: 1_312...2_592, unit: .bytes, needs: .mldsa)
        }
    }

    static func of(keyType: CK_KEY_TYPE?) -> KeyPairType? {
        KeyFamily.allCases.lazy.map(of).first { $0.keyType == keyType }
    }
}

/// The attributes that hold the components of a key pair.
protocol KeyPairParts: SendableMetatype {
    static var publicRules: [AttributeRule] { get }
    static var privateRules: [AttributeRule] { get }
    /// The attributes that only an export reveals.
    static var secrets: [CK_ATTRIBUTE_TYPE] { get }

    /// The key that the public template of C_GenerateKeyPair asks for.
    static func kind(_ draft: ObjectDraft) throws(CKError) -> KeyKind
    static func publicKey(_ draft: ObjectDraft) throws(CKError) -> PublicKey.Components
    static func privateKey(_ draft: ObjectDraft) throws(CKError) -> PrivateKey.Components
}

extension KeyKind {
    var keyType: CK_KEY_TYPE { KeyPairType.of(family).keyType }
}
