internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// PKCS #1 v1.5: signatures, encryption, and wrapping of secret keys (mechanisms specification 2.1.6 and 2.1.9).
package enum RSAPKCS1: MechanismFamily {
    package static var mechanisms: [Mechanism] {
        var plain = Mechanism(CKM_RSA_PKCS, [CKK_RSA], KeySizes.rsa, .bits)
        plain.setSignature(needs: .signRSAPKCS1, recovers: true) { _, key throws(CKError) in
            try key.requireBinding(.pkcs1, [])
            return Scheme(digest: nil, outputLength: (key.facts.bits + 7) / 8)
        }
        plain.setRSACipher(needs: .decryptRSAPKCS1) { _ throws(CKError) in .rsa(.pkcs1V15, label: []) }
        return [plain] + HashTable.rows.map { row($0.rsaPKCS, $0.hash) }
    }

    private static func row(_ type: CK_MECHANISM_TYPE, _ digest: HashAlgorithm) -> Mechanism {
        var row = Mechanism(type, [CKK_RSA], KeySizes.rsa, .bits)
        row.setSignature(needs: [.signRSAPKCS1, digest.signatureNeeds.intersection(.signPKCS1OtherHashes)]) {
            _, key throws(CKError) in
            try key.requireBinding(.pkcs1, [digest])
            return Scheme(digest: digest, outputLength: (key.facts.bits + 7) / 8)
        }
        return row
    }

    private struct Scheme: RecoveringScheme {
        let digest: HashAlgorithm?
        let outputLength: Int

        var padding: RSAPadding { .pkcs1V15 }

        func prepare(_ data: [UInt8]) throws(CKError) -> PreparedSignature {
            if let digest { return .input(data, .rsaPKCS1(digest)) }
            // The padding takes eleven bytes.
            guard data.count <= outputLength - 11 else { throw CKError(CKR_DATA_LEN_RANGE) }
            guard let (hash, digest) = DigestInfo.split(data) else { return .pkcs1(data) }
            return .input(digest, .rsaPKCS1(hash))
        }
    }
}
