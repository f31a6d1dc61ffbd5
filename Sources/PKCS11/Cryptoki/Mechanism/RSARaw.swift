internal import CPKCS11
internal import KMSBackend
internal import KMSModel
internal import KMSSupport
internal import OpenSSLCrypto

/// RSA without padding (mechanisms specification 2.1.11): the KMS's bare operation with the private key, for keys that
/// it lets decrypt so.
enum RSARaw: MechanismFamily {
    static var mechanisms: [Mechanism] {
        var row = Mechanism(CKM_RSA_X_509, [CKK_RSA], KeySizes.rsa, .bits)
        row.setSignature(needs: .decryptRSARaw, recovers: true) { _, key throws(CKError) in
            // Programs such as pkcs11-tool skip a mechanism with this error, and abort on any other.
            guard key.object.objectClass == CKO_PUBLIC_KEY || key.hasRawOperation else {
                throw CKError(
                    CKR_MECHANISM_INVALID,
                    "this key only signs with padding, which is all that TLS needs; if another error precedes this"
                        + " one, that is the cause")
            }
            return Scheme(outputLength: (key.facts.bits + 7) / 8)
        }
        row.setRSACipher(needs: .decryptRSARaw, wraps: false) { _ throws(CKError) in
            .rsa(.raw, label: [])
        }
        return [row]
    }

    /// The private operation on a block that is as long as the modulus, as a signature.
    ///
    /// - Parameter reason: see `KeyInUse.runRaw`.
    /// - Throws: CKR_DATA_INVALID for a block that is no number below the modulus.
    static func sign(_ block: [UInt8], _ key: KeyInUse, because reason: String) throws(CKError) -> [UInt8] {
        do throws(CKError) {
            return padded(try key.runRaw(block, because: reason).withBytes { Array($0) }, to: block.count)
        } catch {
            throw error.rv == CKR_ENCRYPTED_DATA_INVALID ? CKError(CKR_DATA_INVALID) : error
        }
    }

    static func padded(_ block: [UInt8], to length: Int) -> [UInt8] {
        [UInt8](repeating: 0, count: max(0, length - block.count)) + block
    }

    private struct Scheme: RecoveringScheme {
        let outputLength: Int
        var digest: HashAlgorithm? { nil }
        var padding: RSAPadding { .raw }

        /// Shorter data is a smaller number: zeros on the left.
        func prepare(_ data: [UInt8]) throws(CKError) -> PreparedSignature {
            guard data.count <= outputLength else { throw CKError(CKR_DATA_LEN_RANGE) }
            return .raw(RSARaw.padded(data, to: outputLength), reason: reason(for: data))
        }

        /// libp11 pads a PSS signature itself after the KMS has refused to. What helps is then the salt, and this is the
        /// last line that the user reads. RFC 8017 section 9.1.1 ends such a block with 0xbc.
        private func reason(for data: [UInt8]) -> String {
            data.count == outputLength && data.last == 0xbc
                ? "the program padded a PSS signature itself, for CKM_RSA_X_509; " + RSAPSS.saltAdvice
                : "CKM_RSA_X_509 signs without padding"
        }
    }
}

/// The bare private operation, for what a KMS has no name for: the padding is done in this process.
extension KeyInUse {
    /// Whether it can be had. A KMS counts it as a decryption.
    var hasRawOperation: Bool {
        object.keyID.kind == .local
            || (object.attributes.flag(CKA_DECRYPT) && token.backend.capabilities.contains(.decryptRSARaw))
    }

    /// - Parameters:
    ///   - block: as long as the modulus.
    ///   - reason: why the operation is needed, for the log, should the KMS not allow it.
    func runRaw(_ block: [UInt8], because reason: String) throws(CKError) -> Secret {
        do throws(CKError) {
            return try decrypt(Ciphertext(block), .rsa(.raw, label: []))
        } catch {
            if error.rv == CKR_KEY_FUNCTION_NOT_PERMITTED { explainRaw(reason) }
            throw error
        }
    }

    /// Raw RSA lets its user decrypt, so it is suggested only for a key that is meant to decrypt.
    func explainRaw(_ reason: String) {
        var message = "key \"\(object.title)\": \(reason)"
        if hasRawOperation {
            message += ". Raw RSA needs the app's permission DECRYPT, and RAW_DECRYPT in the key's encryption policy"
        }
        Log.error(message)
    }
}
