internal import CPKCS11
internal import KMSBackend
internal import KMSSupport

extension Token {
    /// Asks the KMS that holds `key`, or this process where it is a session's own, and turns a refusal into a return
    /// value, with a line in the log that says why.
    ///
    /// - Parameters:
    ///   - what: the C_ function and what it works on.
    ///   - count: bytes that go to the KMS.
    /// - Throws: also CKR_HOST_MEMORY, before anything is sent.
    func perform<Result>(
        _ what: @autoclosure () -> String, _ purpose: Purpose, on key: KeyID?,
        using mechanism: CK_MECHANISM_TYPE? = nil, sending count: Int = 0,
        _ body: (any Backend, Deadline) throws(BackendError) -> Result
    ) throws(CKError) -> Result {
        guard HostMemory.has(HostMemory.reserve), HostMemory.hasRoom(forMessageOf: count) else {
            throw CKError(CKR_HOST_MEMORY)
        }
        guard key?.kind != .placeholder else { throw CKError(CKR_DEVICE_ERROR) }
        let deadline = deadline()
        do throws(BackendError) {
            if key?.kind == .local { return try body(localKeys, deadline) }
            let backend: any Backend = (purpose.managesObjects ? store.overlay : nil) ?? backend
            return try login.renewing(deadline) { () throws(BackendError) in try body(backend, deadline) }
        } catch {
            throw report(error, what(), purpose, mechanism)
        }
    }

    /// Runs a request for a signature when the slot's limits allow it.
    func withinLimits<Result>(before deadline: Deadline, _ sign: () throws(CKError) -> Result) throws(CKError) -> Result
    {
        guard let signatureLimit else { return try sign() }
        return try signatureLimit.run(before: deadline, sign)
    }

    func report(_ error: BackendError, _ what: String, _ purpose: Purpose, _ mechanism: CK_MECHANISM_TYPE?)
        -> CKError
    {
        // The key may be gone or changed: let the next search ask.
        if error.kind == .notFound { invalidateObjects() }
        let usual =
            switch (error.kind, purpose) {
            case (.forbidden, _): "Check the key's state and the credential's permissions or policy."
            case (.invalid, .operation(CKR_ENCRYPTED_DATA_INVALID)), (.invalid, .operation(CKR_WRAPPED_KEY_INVALID)):
                "Check that the data is intact, and was encrypted with this key and these parameters."
            default: String?.none
            }
        var line = "\(what): \(error.message)"
        if !error.isOutage {
            line += Refusal.suffix(mechanism, error.remedy ?? usual)
        } else if case .creation = purpose, error.delivery != .notSent {
            line += ". If the request has reached the KMS, the object may exist. List the objects before you try again."
        }
        switch (error.kind, purpose) {
        case (.cancelled, _): break
        // A C_Logout of another thread is the host's own doing.
        case (.unauthenticated, _) where !login.isLoggedIn: Log.info(line)
        // A peer can send bad ciphertexts at will.
        case (.invalid, .operation): if usual == nil { Log.info(line) } else { notices.probe(line) }
        default:
            if error.cause == .notApproved { Log.announce(.error, line) } else { Log.error(line) }
            return CKError(error, purpose).logged
        }
        return CKError(error, purpose)
    }
}
