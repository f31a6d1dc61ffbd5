// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import KMSSupport

/// The frame of the functions that sign. It logs each refusal as an error, because a server shows only a return value.
///
/// - Parameter key: the key, if the function gets one.
func signingEntry(
    _ name: StaticString, _ handle: CK_SESSION_HANDLE, key: CK_OBJECT_HANDLE? = nil,
    _ body: (Session) throws(CKError) -> Void
) -> CK_RV {
    entry(name) { library throws(CKError) in
        let session = try library.session(handle)
        do throws(CKError) {
            try body(session)
        } catch {
            if error.isLogged || error.causeOfRefusedSignature != nil {
                (try? library.slot(session.slotID))?.counters.count(.signErrors)
            }
            guard !error.isLogged, let cause = error.causeOfRefusedSignature else { throw error }
            let label = key.flatMap { try? session.token.object($0).label }
            Log.error("\(name)\(label.map { " with key \"\($0)\"" } ?? ""): \(cause) (\(error.name))")
            throw error
        }
    }
}

extension CKError {
    /// nil for a mistake in the order or the buffers of the program's calls, and for failures that log their own cause.
    fileprivate var causeOfRefusedSignature: String? {
        switch rv {
        case CKR_USER_NOT_LOGGED_IN: "the program is not logged in"
        case CKR_KEY_HANDLE_INVALID: "the token has no such key; it may have been deleted, or its permission revoked"
        case CKR_KEY_FUNCTION_NOT_PERMITTED: "the KMS does not permit this key, or this version of it, to sign"
        case CKR_KEY_TYPE_INCONSISTENT: "the mechanism is for another type of key"
        case CKR_KEY_SIZE_RANGE: "the mechanism does not support a key of this size"
        case CKR_MECHANISM_INVALID: "the KMS or the key does not support the mechanism, or its hash"
        case CKR_MECHANISM_PARAM_INVALID:
            "the parameters of the mechanism are invalid, or the KMS does not support them"
        case CKR_DATA_INVALID: "the mechanism cannot sign this data"
        case CKR_DATA_LEN_RANGE: "the data has a length that the mechanism cannot sign"
        case CKR_FUNCTION_FAILED: "OpenSSL failed to hash or encode the data"
        default: nil
        }
    }
}
