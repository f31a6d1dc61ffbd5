internal import CPKCS11
internal import KMSBackend
internal import KMSModel

/// PSS signatures (mechanisms specification 2.1.10), which TLS 1.3 needs.
enum RSAPSS: MechanismFamily {
    static let saltAdvice =
        "configure the program to use a salt as long as the digest (openssl: -sigopt rsa_pss_saltlen:digest)"

    static var mechanisms: [Mechanism] {
        [row(CKM_RSA_PKCS_PSS, nil)] + HashTable.rows.map { row($0.rsaPSS, $0.hash) }
    }

    private static func row(_ type: CK_MECHANISM_TYPE, _ digest: HashAlgorithm?) -> Mechanism {
        var row = Mechanism(type, [CKK_RSA], KeySizes.rsa, .bits)
        row.setSignature(needs: [.signRSAPSS, digest?.signatureNeeds ?? []]) { request, key throws(CKError) in
            let parameters = try request.parameter(as: CK_RSA_PKCS_PSS_PARAMS.self)
            let outputLength = (key.facts.bits + 7) / 8
            guard let hash = HashTable.hash(mechanism: parameters.hashAlg),
                let mgf = HashTable.hash(mgf: parameters.mgf), digest == nil || digest == hash,
                // RFC 8017 section 9.1.1: the padded block has one bit less than the modulus.
                let salt = Int(exactly: parameters.sLen), salt <= (key.facts.bits + 6) / 8 - hash.length - 2
            else { throw CKError(CKR_MECHANISM_PARAM_INVALID) }
            try key.requireBinding(.pss, [hash, mgf])
            let scheme = Scheme(digest: digest, hash: hash, mgf: mgf, saltLength: salt, outputLength: outputLength)
            // A public key verifies any.
            guard
                scheme.isPossibleAtKMS || key.object.objectClass == CKO_PUBLIC_KEY || key.hasRawOperation
                    || key.takesSalt(of: salt, hash, mgf: mgf)
            else {
                key.explainRaw(reason(salt: salt, hash))
                throw CKError(CKR_MECHANISM_PARAM_INVALID).logged
            }
            if scheme.isPossibleAtKMS { try key.requirePossible(.rsaPSS(hash, mgf: mgf)) }
            return scheme
        }
        return row
    }

    private struct Scheme: SignatureScheme {
        let digest: HashAlgorithm?
        let hash: HashAlgorithm
        let mgf: HashAlgorithm
        /// In bytes.
        let saltLength: Int
        let outputLength: Int

        /// Each KMS can do it.
        var isPossibleAtKMS: Bool { saltLength == hash.length }

        func prepare(_ data: [UInt8]) throws(CKError) -> PreparedSignature {
            guard data.count == hash.length else { throw CKError(CKR_DATA_LEN_RANGE) }
            return isPossibleAtKMS
                ? .input(data, .rsaPSS(hash, mgf: mgf)) : .pss(data, hash, mgf: mgf, saltLength: saltLength)
        }
    }

    /// Why the KMS cannot make a signature with this salt, and what to do about it.
    static func reason(salt: Int, _ hash: HashAlgorithm) -> String {
        "the program requests a PSS salt of \(salt) bytes, but the KMS uses \(hash.length); " + saltAdvice
    }
}
