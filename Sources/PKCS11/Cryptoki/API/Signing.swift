public import CPKCS11

// PKCS#11 3.0 section 5.13, signing and MACing.

@c @implementation
public func C_SignInit(
    _ hSession: CK_SESSION_HANDLE, _ pMechanism: CK_MECHANISM_PTR?, _ hKey: CK_OBJECT_HANDLE
) -> CK_RV {
    operationEntry("C_SignInit", hSession, .sign, mechanism: pMechanism, key: hKey) { session throws(CKError) in
        // Section 5.2: a null mechanism ends the active operation.
        guard let pMechanism else { return session.signing.cancel() }
        try session.signInit(MechanismRequest(pMechanism), key: hKey)
    }
}

@c @implementation
public func C_Sign(
    _ hSession: CK_SESSION_HANDLE, _ pData: CK_BYTE_PTR?, _ ulDataLen: CK_ULONG, _ pSignature: CK_BYTE_PTR?,
    _ pulSignatureLen: CK_ULONG_PTR?
) -> CK_RV {
    operationEntry("C_Sign", hSession, .sign) { session throws(CKError) in
        try session.sign(Input(pData, ulDataLen), into: Output(pSignature, pulSignatureLen))
    }
}

@c @implementation
public func C_SignUpdate(_ hSession: CK_SESSION_HANDLE, _ pPart: CK_BYTE_PTR?, _ ulPartLen: CK_ULONG) -> CK_RV {
    operationEntry("C_SignUpdate", hSession, .sign) { session throws(CKError) in
        try session.signUpdate(Input(pPart, ulPartLen))
    }
}

@c @implementation
public func C_SignFinal(
    _ hSession: CK_SESSION_HANDLE, _ pSignature: CK_BYTE_PTR?, _ pulSignatureLen: CK_ULONG_PTR?
) -> CK_RV {
    operationEntry("C_SignFinal", hSession, .sign) { session throws(CKError) in
        try session.signFinal(into: Output(pSignature, pulSignatureLen))
    }
}
