// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
package import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// The components of keys on elliptic curves (mechanisms specification 2.3.3 and following).
enum CurveParts: KeyPairParts {
    static var publicRules: [AttributeRule] {
        [
            AttributeRule(CKA_EC_PARAMS, [.createNeeds, .generateNeeds]),
            AttributeRule(CKA_EC_POINT, [.createNeeds, .generateForbids]),
        ]
    }

    /// The standard has no point here, but hosts give it.
    static var privateRules: [AttributeRule] {
        [
            AttributeRule(CKA_EC_PARAMS, .part), AttributeRule(CKA_VALUE, .part),
            AttributeRule(CKA_EC_POINT, .optionalPart),
        ]
    }

    static var secrets: [CK_ATTRIBUTE_TYPE] { [CKA_VALUE] }

    static func kind(_ draft: ObjectDraft) throws(CKError) -> KeyKind { .ec(try draft.curve()) }

    static func publicKey(_ draft: ObjectDraft) throws(CKError) -> PublicKey.Components {
        let curve = try draft.curve()
        let parameters = try CKError.failing { () throws(CryptoError) in try curve.ecParameters() }
        // Bare points are not the standard's, but hosts give them.
        let point = draft[CKA_EC_POINT] ?? []
        return .ec(parameters: parameters, point: DEROctetString.decode(point) ?? point)
    }

    static func privateKey(_ draft: ObjectDraft) throws(CKError) -> PrivateKey.Components {
        .ec(curve: try draft.curve(), scalar: Secret(draft[CKA_VALUE] ?? []))
    }
}

extension ObjectDraft {
    /// The curve of CKA_EC_PARAMS, which must be one that goes with the key type.
    ///
    /// - Throws: CKR_CURVE_NOT_SUPPORTED, CKR_ATTRIBUTE_VALUE_INVALID.
    package func curve() throws(CKError) -> EllipticCurve {
        guard let parameters = self[CKA_EC_PARAMS], !parameters.isEmpty else {
            throw CKError(CKR_ATTRIBUTE_VALUE_INVALID, CKA_EC_PARAMS, "is missing or empty")
        }
        guard let curve = EllipticCurve(ecParameters: ObjectDraft.corrected(parameters)),
            KeyKind.ec(curve).keyType == subtype
        else { throw CKError(CKR_CURVE_NOT_SUPPORTED, CKA_EC_PARAMS, "is not a supported curve for this key type") }
        return curve
    }

    /// pkcs11-tool 0.23 writes a length of 11 before the ten letters of "curve25519".
    private static func corrected(_ parameters: [UInt8]) -> [UInt8] {
        let name = Array("curve25519".utf8)
        return parameters == [0x13, 11] + name ? [0x13, 10] + name : parameters
    }
}
