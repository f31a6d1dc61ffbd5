internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// OAEP encryption and wrapping (mechanisms specification 2.1.8).
enum RSAOAEP: MechanismFamily {
    static var mechanisms: [Mechanism] {
        var row = Mechanism(CKM_RSA_PKCS_OAEP, [CKK_RSA], KeySizes.rsa, .bits)
        row.setRSACipher(needs: .decryptRSAOAEP) { request throws(CKError) in try cipher(request) }
        return [row]
    }

    private static func cipher(_ request: MechanismRequest) throws(CKError) -> Cipher {
        let parameters = try request.parameter(as: CK_RSA_PKCS_OAEP_PARAMS.self)
        guard let hash = HashTable.hash(mechanism: parameters.hashAlg),
            let mgf = HashTable.hash(mgf: parameters.mgf),
            // Hosts that give no label leave the source 0.
            parameters.source == CKZ_DATA_SPECIFIED || (parameters.source == 0 && parameters.ulSourceDataLen == 0)
        else { throw CKError(CKR_MECHANISM_PARAM_INVALID) }
        let label = try MechanismRequest.bytes(parameters.pSourceData, parameters.ulSourceDataLen, atMost: 1 << 16)
        return .rsa(.oaep(hash: hash, mgf: mgf), label: label)
    }
}

extension Cipher {
    /// OAEP hashes the label and makes its mask with the same hash. A KMS has one field for both; Java's default
    /// (OAEPWithSHA-256AndMGF1Padding) has SHA-256 for the label and SHA-1 for the mask.
    var hasOneHash: Bool {
        guard case .rsa(.oaep(let hash, let mgf), _) = self else { return true }
        return hash == mgf
    }

    /// Why the KMS cannot do it, and what to do about it.
    var reason: String {
        guard case .rsa(.oaep(let hash, let mgf), _) = self else { return "" }
        return
            "the program requests OAEP with \(hash.rawValue) and MGF1 with \(mgf.rawValue), but the KMS uses one hash "
            + "for both; configure the program to use the same hash"
    }
}

extension KeyInUse {
    /// As `decrypt`, and for OAEP with two hashes: there the KMS runs the bare operation, and OpenSSL takes the padding
    /// off in this process.
    func open(_ ciphertext: Ciphertext, _ cipher: Cipher) throws(CKError) -> Secret {
        guard case .rsa(.oaep(let hash, let mgf), let label) = cipher, !cipher.hasOneHash, object.keyID.kind != .local
        else { return try decrypt(ciphertext, cipher) }
        let block = try runRaw(ciphertext.bytes, because: cipher.reason)
        let plaintext = try CKError.failing { () throws(CryptoError) in
            try RSAPaddedBlock.openOAEP(
                block, size: ciphertext.bytes.count, hash, mgf: mgf, label: label, in: token.context)
        }
        guard let plaintext else { throw CKError(CKR_ENCRYPTED_DATA_INVALID) }
        return plaintext
    }
}
