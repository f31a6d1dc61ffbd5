internal import COpenSSL
package import KMSModel
package import KMSSupport

/// Blocks of RSA with their padding, for a KMS that runs the bare operation with the private key. OpenSSL pads and unpads.
package enum RSAPaddedBlock {
    /// EMSA-PKCS1-v1_5 (RFC 8017 section 9.2) with `data` where the DigestInfo is.
    ///
    /// - Parameter size: of the modulus, in bytes.
    package static func pkcs1(_ data: [UInt8], size: Int) throws(CryptoError) -> [UInt8] {
        guard (11...2_048).contains(size), data.count <= size - 11 else { throw tooLong }
        var block = [UInt8](repeating: 0, count: size)
        let done = COpenSSL_pad_pkcs1_signature(&block, Int32(size), data, Int32(data.count))
        guard done == 1 else { throw tooLong }
        return block
    }

    /// EMSA-PSS (RFC 8017 section 9.1.1) with a random salt.
    ///
    /// - Parameters:
    ///   - digest: made with `hash`.
    ///   - mgf: MGF1's hash.
    ///   - saltLength: in bytes.
    package static func pss(
        _ digest: [UInt8], _ hash: HashAlgorithm, mgf: HashAlgorithm, saltLength: Int, for key: PublicKey,
        in context: LibraryContext
    ) throws(CryptoError) -> [UInt8] {
        // OpenSSL gives negative lengths a meaning of their own.
        guard let salt = Int32(exactly: saltLength), salt >= 0, digest.count == hash.length,
            let algorithm = context.digest(hash), let mask = context.digest(mgf)
        else { throw CryptoError("invalid PSS parameters") }
        return try context.asDefault { () throws(CryptoError) in
            guard let modulus = BigNumber(OSSL_PKEY_PARAM_RSA_N, of: key.pointer) else {
                throw CryptoError("only RSA keys sign with PSS")
            }
            var block = [UInt8](repeating: 0, count: modulus.length)
            guard COpenSSL_pad_pss(&block, modulus.pointer, digest, algorithm, mask, salt) == 1 else { throw tooLong }
            return block
        }
    }

    /// EME-OAEP decoding (RFC 8017 section 7.1.2, step 3).
    ///
    /// - Parameters:
    ///   - block: shorter than the modulus where the KMS leaves zeros out on the left.
    ///   - size: of the modulus, in bytes.
    /// - Returns: nil for a block that is not padded so, whatever is wrong with it.
    package static func openOAEP(
        _ block: Secret, size: Int, _ hash: HashAlgorithm, mgf: HashAlgorithm, label: [UInt8],
        in context: LibraryContext
    ) throws(CryptoError) -> Secret? {
        guard let algorithm = context.digest(hash), let mask = context.digest(mgf),
            let length = Int32(exactly: block.count), let modulus = Int32(exactly: size),
            let labelLength = Int32(exactly: label.count)
        else { throw CryptoError("OAEP cannot use \(hash.rawValue) with MGF1 \(mgf.rawValue)") }
        guard block.count <= size else { return nil }
        var message = [UInt8](repeating: 0, count: size)
        defer { message.withUnsafeMutableBytes { Secret.wipe($0) } }
        let count = context.asDefault {
            block.withBytes {
                COpenSSL_unpad_oaep(&message, modulus, $0.bytes, length, label, labelLength, algorithm, mask)
            }
        }
        guard let count = Int(exactly: count), (0...message.count).contains(count) else { return nil }
        return message.withUnsafeBytes { Secret(UnsafeRawBufferPointer(rebasing: $0.prefix(count))) }
    }

    private static var tooLong: CryptoError { CryptoError("the data does not fit this RSA key and padding") }
}
