internal import CPKCS11
internal import CTaskScheduler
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
            if try isRight(signature, of: prepared, by: key) { return }
        } catch {
            let remedy =
                (try? key.publicKey())?.obstacle != nil
                ? "use a newer OpenSSL" : "if this machine's OpenSSL rejects SHA-1, use another hash, allow it there"
            Log.error(
                "C_Sign with key \"\(key.object.title)\": the KMS's signature cannot be checked (\(error.name)) and is not "
                    + "returned; \(remedy), or set verify_signatures = \"off\"")
            throw CKError(CKR_DEVICE_ERROR)
        }
        key.token.invalidateObjects()
        Log.error(
            "C_Sign with key \"\(key.object.title)\": the KMS's signature does not match this key and this data, and is"
                + " not returned to the program; if the key was deleted and created again, restart the program")
        throw CKError(CKR_DEVICE_ERROR)
    }

    private func isRight(_ signature: [UInt8], of prepared: PreparedSignature, by key: KeyInUse) throws(CKError) -> Bool
    {
        let publicKey = try key.publicKey()
        guard which == .auto, publicKey.obstacle != nil else {
            return try prepared.verify(signature, with: publicKey, of: key)
        }
        // This OpenSSL lacks the algorithm. The KMS would verify with the key that has signed, so only that key's
        // identity is worth a request, and only where an ID can pass to another key.
        guard key.token.backend.capabilities.contains(.reusedKeyIDs) else { return true }
        return try key.token.describe(key.object).publicKey == key.object.publicKeyInfo
    }

    private func concerns(_ key: KeyInUse) -> Bool {
        // What this process signed itself came over no network.
        guard key.object.keyID.kind != .local else { return false }
        switch which {
        case .auto: return key.facts.type == .rsa || !task_is_handshake()
        case .on: return true
        case .rsa: return key.facts.type == .rsa
        case .off: return false
        }
    }
}
