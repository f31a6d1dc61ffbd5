package import CPKCS11
internal import KMSSupport

/// The return value of a C_* function, as an error. The only error that leaves the session layer.
package struct CKError: Error, Equatable {
    package let rv: CK_RV
    /// The log has a line with the cause.
    private(set) var isLogged = false
    private(set) var reason: String?
    /// What the operator can do. An error that has it is always a refusal for the log.
    private(set) var remedy: String?
    /// The place in the source. Only the debug log shows it, so it is nil at other levels.
    private(set) var place: String?

    /// - Parameter reason: may name attributes, mechanisms and lengths, but never a value or data.
    package init(
        _ rv: CK_RV, _ reason: @autoclosure () -> String? = nil, file: StaticString = #fileID, line: UInt = #line
    ) {
        self.rv = rv
        self.reason = reason()
        if Log.level == .debug { place = "(\(file):\(line))" }
    }

    /// An error about an attribute. `problem` follows the attribute's name.
    init(
        _ rv: CK_RV, _ type: CK_ATTRIBUTE_TYPE, _ problem: StaticString, file: StaticString = #fileID,
        line: UInt = #line
    ) {
        self.init(rv, "\(AttributeTable.name(of: type)) \(problem)", file: file, line: line)
    }

    package static func == (lhs: CKError, rhs: CKError) -> Bool { lhs.rv == rhs.rv }

    func advising(_ remedy: String) -> CKError {
        var error = self
        error.remedy = remedy
        return error
    }

    var logged: CKError {
        var error = self
        error.isLogged = true
        return error
    }
}

extension CKError {
    /// The constant's name, for the log; the number where the name is not one that this module returns.
    package var name: String {
        switch rv {
        case CKR_OK: "CKR_OK"
        case CKR_CANCEL: "CKR_CANCEL"
        case CKR_HOST_MEMORY: "CKR_HOST_MEMORY"
        case CKR_SLOT_ID_INVALID: "CKR_SLOT_ID_INVALID"
        case CKR_GENERAL_ERROR: "CKR_GENERAL_ERROR"
        case CKR_FUNCTION_FAILED: "CKR_FUNCTION_FAILED"
        case CKR_ARGUMENTS_BAD: "CKR_ARGUMENTS_BAD"
        case CKR_NO_EVENT: "CKR_NO_EVENT"
        case CKR_NEED_TO_CREATE_THREADS: "CKR_NEED_TO_CREATE_THREADS"
        case CKR_CANT_LOCK: "CKR_CANT_LOCK"
        case CKR_ATTRIBUTE_READ_ONLY: "CKR_ATTRIBUTE_READ_ONLY"
        case CKR_ATTRIBUTE_SENSITIVE: "CKR_ATTRIBUTE_SENSITIVE"
        case CKR_ATTRIBUTE_TYPE_INVALID: "CKR_ATTRIBUTE_TYPE_INVALID"
        case CKR_ATTRIBUTE_VALUE_INVALID: "CKR_ATTRIBUTE_VALUE_INVALID"
        case CKR_ACTION_PROHIBITED: "CKR_ACTION_PROHIBITED"
        case CKR_DATA_INVALID: "CKR_DATA_INVALID"
        case CKR_DATA_LEN_RANGE: "CKR_DATA_LEN_RANGE"
        case CKR_DEVICE_ERROR: "CKR_DEVICE_ERROR"
        case CKR_DEVICE_MEMORY: "CKR_DEVICE_MEMORY"
        case CKR_DEVICE_REMOVED: "CKR_DEVICE_REMOVED"
        case CKR_ENCRYPTED_DATA_INVALID: "CKR_ENCRYPTED_DATA_INVALID"
        case CKR_ENCRYPTED_DATA_LEN_RANGE: "CKR_ENCRYPTED_DATA_LEN_RANGE"
        case CKR_AEAD_DECRYPT_FAILED: "CKR_AEAD_DECRYPT_FAILED"
        case CKR_FUNCTION_CANCELED: "CKR_FUNCTION_CANCELED"
        case CKR_FUNCTION_NOT_PARALLEL: "CKR_FUNCTION_NOT_PARALLEL"
        case CKR_FUNCTION_NOT_SUPPORTED: "CKR_FUNCTION_NOT_SUPPORTED"
        case CKR_KEY_HANDLE_INVALID: "CKR_KEY_HANDLE_INVALID"
        case CKR_KEY_SIZE_RANGE: "CKR_KEY_SIZE_RANGE"
        case CKR_KEY_TYPE_INCONSISTENT: "CKR_KEY_TYPE_INCONSISTENT"
        case CKR_KEY_NOT_NEEDED: "CKR_KEY_NOT_NEEDED"
        case CKR_KEY_CHANGED: "CKR_KEY_CHANGED"
        case CKR_KEY_NEEDED: "CKR_KEY_NEEDED"
        case CKR_KEY_INDIGESTIBLE: "CKR_KEY_INDIGESTIBLE"
        case CKR_KEY_FUNCTION_NOT_PERMITTED: "CKR_KEY_FUNCTION_NOT_PERMITTED"
        case CKR_KEY_NOT_WRAPPABLE: "CKR_KEY_NOT_WRAPPABLE"
        case CKR_KEY_UNEXTRACTABLE: "CKR_KEY_UNEXTRACTABLE"
        case CKR_MECHANISM_INVALID: "CKR_MECHANISM_INVALID"
        case CKR_MECHANISM_PARAM_INVALID: "CKR_MECHANISM_PARAM_INVALID"
        case CKR_OBJECT_HANDLE_INVALID: "CKR_OBJECT_HANDLE_INVALID"
        case CKR_OPERATION_ACTIVE: "CKR_OPERATION_ACTIVE"
        case CKR_OPERATION_NOT_INITIALIZED: "CKR_OPERATION_NOT_INITIALIZED"
        case CKR_PIN_INCORRECT: "CKR_PIN_INCORRECT"
        case CKR_PIN_INVALID: "CKR_PIN_INVALID"
        case CKR_PIN_LEN_RANGE: "CKR_PIN_LEN_RANGE"
        case CKR_PIN_EXPIRED: "CKR_PIN_EXPIRED"
        case CKR_PIN_LOCKED: "CKR_PIN_LOCKED"
        case CKR_SESSION_CLOSED: "CKR_SESSION_CLOSED"
        case CKR_SESSION_COUNT: "CKR_SESSION_COUNT"
        case CKR_SESSION_HANDLE_INVALID: "CKR_SESSION_HANDLE_INVALID"
        case CKR_SESSION_PARALLEL_NOT_SUPPORTED: "CKR_SESSION_PARALLEL_NOT_SUPPORTED"
        case CKR_SESSION_READ_ONLY: "CKR_SESSION_READ_ONLY"
        case CKR_SESSION_EXISTS: "CKR_SESSION_EXISTS"
        case CKR_SESSION_READ_ONLY_EXISTS: "CKR_SESSION_READ_ONLY_EXISTS"
        case CKR_SESSION_READ_WRITE_SO_EXISTS: "CKR_SESSION_READ_WRITE_SO_EXISTS"
        case CKR_SIGNATURE_INVALID: "CKR_SIGNATURE_INVALID"
        case CKR_SIGNATURE_LEN_RANGE: "CKR_SIGNATURE_LEN_RANGE"
        case CKR_TEMPLATE_INCOMPLETE: "CKR_TEMPLATE_INCOMPLETE"
        case CKR_TEMPLATE_INCONSISTENT: "CKR_TEMPLATE_INCONSISTENT"
        case CKR_TOKEN_NOT_PRESENT: "CKR_TOKEN_NOT_PRESENT"
        case CKR_TOKEN_NOT_RECOGNIZED: "CKR_TOKEN_NOT_RECOGNIZED"
        case CKR_TOKEN_WRITE_PROTECTED: "CKR_TOKEN_WRITE_PROTECTED"
        case CKR_UNWRAPPING_KEY_HANDLE_INVALID: "CKR_UNWRAPPING_KEY_HANDLE_INVALID"
        case CKR_UNWRAPPING_KEY_SIZE_RANGE: "CKR_UNWRAPPING_KEY_SIZE_RANGE"
        case CKR_UNWRAPPING_KEY_TYPE_INCONSISTENT: "CKR_UNWRAPPING_KEY_TYPE_INCONSISTENT"
        case CKR_USER_ALREADY_LOGGED_IN: "CKR_USER_ALREADY_LOGGED_IN"
        case CKR_USER_NOT_LOGGED_IN: "CKR_USER_NOT_LOGGED_IN"
        case CKR_USER_PIN_NOT_INITIALIZED: "CKR_USER_PIN_NOT_INITIALIZED"
        case CKR_USER_TYPE_INVALID: "CKR_USER_TYPE_INVALID"
        case CKR_USER_ANOTHER_ALREADY_LOGGED_IN: "CKR_USER_ANOTHER_ALREADY_LOGGED_IN"
        case CKR_USER_TOO_MANY_TYPES: "CKR_USER_TOO_MANY_TYPES"
        case CKR_WRAPPED_KEY_INVALID: "CKR_WRAPPED_KEY_INVALID"
        case CKR_WRAPPED_KEY_LEN_RANGE: "CKR_WRAPPED_KEY_LEN_RANGE"
        case CKR_WRAPPING_KEY_HANDLE_INVALID: "CKR_WRAPPING_KEY_HANDLE_INVALID"
        case CKR_WRAPPING_KEY_SIZE_RANGE: "CKR_WRAPPING_KEY_SIZE_RANGE"
        case CKR_WRAPPING_KEY_TYPE_INCONSISTENT: "CKR_WRAPPING_KEY_TYPE_INCONSISTENT"
        case CKR_RANDOM_SEED_NOT_SUPPORTED: "CKR_RANDOM_SEED_NOT_SUPPORTED"
        case CKR_RANDOM_NO_RNG: "CKR_RANDOM_NO_RNG"
        case CKR_DOMAIN_PARAMS_INVALID: "CKR_DOMAIN_PARAMS_INVALID"
        case CKR_PARAMETER_SET_NOT_SUPPORTED: "CKR_PARAMETER_SET_NOT_SUPPORTED"
        case CKR_CURVE_NOT_SUPPORTED: "CKR_CURVE_NOT_SUPPORTED"
        case CKR_BUFFER_TOO_SMALL: "CKR_BUFFER_TOO_SMALL"
        case CKR_SAVED_STATE_INVALID: "CKR_SAVED_STATE_INVALID"
        case CKR_INFORMATION_SENSITIVE: "CKR_INFORMATION_SENSITIVE"
        case CKR_STATE_UNSAVEABLE: "CKR_STATE_UNSAVEABLE"
        case CKR_CRYPTOKI_NOT_INITIALIZED: "CKR_CRYPTOKI_NOT_INITIALIZED"
        case CKR_CRYPTOKI_ALREADY_INITIALIZED: "CKR_CRYPTOKI_ALREADY_INITIALIZED"
        case CKR_MUTEX_BAD: "CKR_MUTEX_BAD"
        case CKR_MUTEX_NOT_LOCKED: "CKR_MUTEX_NOT_LOCKED"
        case CKR_NEW_PIN_MODE: "CKR_NEW_PIN_MODE"
        case CKR_NEXT_OTP: "CKR_NEXT_OTP"
        case CKR_EXCEEDED_MAX_ITERATIONS: "CKR_EXCEEDED_MAX_ITERATIONS"
        case CKR_FIPS_SELF_TEST_FAILED: "CKR_FIPS_SELF_TEST_FAILED"
        case CKR_LIBRARY_LOAD_FAILED: "CKR_LIBRARY_LOAD_FAILED"
        case CKR_PIN_TOO_WEAK: "CKR_PIN_TOO_WEAK"
        case CKR_PUBLIC_KEY_INVALID: "CKR_PUBLIC_KEY_INVALID"
        case CKR_FUNCTION_REJECTED: "CKR_FUNCTION_REJECTED"
        case CKR_TOKEN_RESOURCE_EXCEEDED: "CKR_TOKEN_RESOURCE_EXCEEDED"
        case CKR_OPERATION_CANCEL_FAILED: "CKR_OPERATION_CANCEL_FAILED"
        case CKR_KEY_EXHAUSTED: "CKR_KEY_EXHAUSTED"
        case CKR_PENDING: "CKR_PENDING"
        case CKR_SESSION_ASYNC_NOT_SUPPORTED: "CKR_SESSION_ASYNC_NOT_SUPPORTED"
        case CKR_SEED_RANDOM_REQUIRED: "CKR_SEED_RANDOM_REQUIRED"
        case CKR_OPERATION_NOT_VALIDATED: "CKR_OPERATION_NOT_VALIDATED"
        case CKR_TOKEN_NOT_INITIALIZED: "CKR_TOKEN_NOT_INITIALIZED"
        case CKR_PARAMETER_SET_NOT_SUPPORTED: "CKR_PARAMETER_SET_NOT_SUPPORTED"
        default: "CKR 0x" + String(rv, radix: 16)
        }
    }
}
