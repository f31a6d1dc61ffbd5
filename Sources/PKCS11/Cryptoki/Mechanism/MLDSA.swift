// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import OpenSSLCrypto

/// CKM_ML_DSA (PKCS#11 3.2). The message is hashed as it arrives, so it can have any length.
enum MLDSA: MechanismFamily {
    static var mechanisms: [Mechanism] {
        var row = Mechanism(CKM_ML_DSA, [CKK_ML_DSA], KeyPairType.of(.mldsa).sizes, .bytes)
        let sign: Mechanism.MakeSigning = { request, key throws(CKError) in
            try Operation(key, context: context(of: request, signs: true))
        }
        let verify: Mechanism.MakeVerifying = { request, key throws(CKError) in
            try Operation(key, context: context(of: request, signs: false))
        }
        row.sign = .init(flag: CKF_SIGN, needs: .mldsa, make: sign)
        row.verify = .init(flag: CKF_VERIFY, needs: .mldsa, make: verify)
        row.messages = CKF_MESSAGE_SIGN | CKF_MESSAGE_VERIFY
        return [row]
    }

    private static func context(of request: MechanismRequest, signs: Bool) throws(CKError) -> [UInt8] {
        guard request.hasParameter else { return [] }
        let parameter = try request.parameter(as: CK_SIGN_ADDITIONAL_CONTEXT.self)
        guard !signs || [CKH_HEDGE_PREFERRED, CKH_HEDGE_REQUIRED].contains(parameter.hedgeVariant) else {
            throw CKError(CKR_MECHANISM_PARAM_INVALID, "the KMS creates only hedged ML-DSA signatures")
        }
        return try MechanismRequest.bytes(
            parameter.pContext, parameter.ulContextLen, atMost: MessageRepresentative.maxContext)
    }

    private final class Operation: Signing, Verifying, @unchecked Sendable {
        // @unchecked: one thread at a time, see Operations.swift.
        let outputLength: Int
        private let key: KeyInUse
        private let publicKey: PublicKey
        private let context: [UInt8]
        private let representative: MessageRepresentative

        init(_ key: KeyInUse, context: [UInt8]) throws(CKError) {
            let publicKey = try key.publicKey()
            guard let set = ParameterSet.of(.mldsa, bits: publicKey.bits) else {
                throw CKError(CKR_KEY_TYPE_INCONSISTENT)
            }
            representative = try CKError.failing { () throws(CryptoError) in
                try MessageRepresentative(publicKey, context: context)
            }
            (self.key, self.publicKey, self.context, outputLength) = (key, publicKey, context, set.signatureLength)
        }

        func renewed() throws(CKError) -> any Signing { try Operation(key, context: context) }
        func renewed() throws(CKError) -> any Verifying { try Operation(key, context: context) }

        func update(_ bytes: UnsafeRawBufferPointer) throws(CKError) {
            try CKError.failing { () throws(CryptoError) in try representative.update(bytes) }
        }

        private func prepare() throws(CKError) -> PreparedSignature {
            let (input, algorithm) = try CKError.failing { () throws(CryptoError) in try representative.finish() }
            return .input(input, algorithm)
        }

        func finish() throws(CKError) -> [UInt8] {
            let prepared = try prepare()
            let signature = try prepared.sign(with: key)
            guard signature.count == outputLength else {
                throw CKError(
                    CKR_DEVICE_ERROR, "the KMS's signature has \(signature.count) bytes instead of \(outputLength)")
            }
            try key.token.signatureCheck.check(signature, of: prepared, by: key)
            return signature
        }

        func finish(signature: [UInt8]) throws(CKError) {
            guard signature.count == outputLength else { throw CKError(CKR_SIGNATURE_LEN_RANGE) }
            guard try prepare().verify(signature, with: publicKey, of: key) else {
                throw CKError(CKR_SIGNATURE_INVALID)
            }
        }
    }
}
