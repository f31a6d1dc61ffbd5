internal import CPKCS11
internal import KMSBackend
internal import KMSClient
internal import KMSSupport
internal import OpenSSLCrypto

/// Keeps wrong signatures from the host: of another key, over another digest, damaged.
struct SignatureCheck: Sendable {
    let which: VerifiedSignatures

    /// - Parameter signature: as the KMS sent it.
    /// - Throws: CKR_DEVICE_ERROR.
    func check(_ signature: [UInt8], of prepared: PreparedSignature, by key: KeyInUse) throws(CKError) {
        guard concerns(key) else { return }
        do throws(CKError) {
            if try prepared.verify(signature, with: key.publicKey(), of: key) { return }
        } catch {
            let remedy =
                (try? key.publicKey())?.obstacle != nil
                ? "use a newer OpenSSL" : "if this machine's OpenSSL rejects SHA-1, use another hash, allow it there"
            Log.error(
                "C_Sign with key \"\(key.object.title)\": the KMS's signature cannot be checked (\(error.name)) and is not "
                    + "returned; \(remedy), or set verify_signatures = \"off\"")
            throw CKError(CKR_DEVICE_ERROR)
        }
        Log.error(
            "C_Sign with key \"\(key.object.title)\": the KMS's signature does not match this key and "
                + "this data, and is not returned to the program")
        throw CKError(CKR_DEVICE_ERROR)
    }

    private func concerns(_ key: KeyInUse) -> Bool {
        // What this process signed itself came over no network.
        guard key.object.keyID.kind != .local else { return false }
        switch which {
        case .on: return true
        case .rsa: return key.facts.type == .rsa
        case .off: return false
        }
    }
}
