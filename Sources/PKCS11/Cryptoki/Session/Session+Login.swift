package import CPKCS11
internal import KMSClient
internal import KMSSupport

// C_Login and C_LoginUser (sections 5.6.7 and 5.6.8).
extension Session {
    /// C_LoginUser: the same as a login with `name:secret` as PIN. An empty name is none.
    package func login(_ userType: CK_USER_TYPE, pin: Input, username: Input) throws(CKError) {
        guard !username.isEmpty else { return try login(userType, pin: pin) }
        guard token.backend.takesUserNames else {
            Log.error("C_LoginUser: leave the user name empty: the credential in the PIN identifies the app")
            throw CKError(CKR_ARGUMENTS_BAD)
        }
        let name = try username.copy(atMost: Login.maximumPINLength, or: CKR_ARGUMENTS_BAD)
        var bytes = try pin.copy(atMost: Login.maximumPINLength, or: CKR_PIN_LEN_RANGE)
        let secret = Secret(copying: &bytes)
        guard !CredentialSource.isReference(secret) else {
            Log.error("C_LoginUser: with file: or env:, store NAME:SECRET there and leave the user name empty")
            throw CKError(CKR_ARGUMENTS_BAD)
        }
        let both = Secret(joining: [Secret(name), Secret(":"), secret])
        try both.withBytes { bytes throws(CKError) in
            try login(userType, pin: Input(raw: bytes.baseAddress, CK_ULONG(bytes.count)))
        }
    }

    package func login(_ userType: CK_USER_TYPE, pin: Input) throws(CKError) {
        guard userType == CKU_CONTEXT_SPECIFIC else { return try token.login(userType, pin: pin) }
        guard token.login.isLoggedIn else { throw CKError(CKR_USER_NOT_LOGGED_IN) }
        // The operation that has just begun with a key whose CKA_ALWAYS_AUTHENTICATE is true.
        let waiting = [
            signing.current?.authentication, decrypting.current?.authentication, encrypting.current?.authentication,
            signRecovering.current?.authentication, verifying.current?.authentication,
        ].compactMap { $0 }
        guard !waiting.isEmpty else { throw CKError(CKR_OPERATION_NOT_INITIALIZED) }
        try token.login.verify(pin)
        for authentication in waiting { authentication.give() }
    }
}
