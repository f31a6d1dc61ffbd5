// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import Synchronization

/// The address of the table, which is never freed. A lazy initializer could hang in a forked child.
private let address32: Atomic<UInt> = Atomic(0)

extension FunctionTables {
    static var version32: UnsafeMutableRawPointer {
        if let table = UnsafeMutableRawPointer(bitPattern: address32.load(ordering: .acquiring)) { return table }
        let table = UnsafeMutablePointer<CK_FUNCTION_LIST_3_2>.allocate(capacity: 1)
        table.initialize(to: functions32)
        let (isFirst, _) = address32.compareExchange(
            expected: 0, desired: UInt(bitPattern: table), ordering: .acquiringAndReleasing)
        if !isFirst { table.deallocate() }
        return self.version32
    }

    /// The table of 3.2 begins with that of 3.0.
    private static var functions32: CK_FUNCTION_LIST_3_2 {
        var table = CK_FUNCTION_LIST_3_2()
        withUnsafeMutableBytes(of: &table) { $0.storeBytes(of: version30.pointee, as: CK_FUNCTION_LIST_3_0.self) }
        table.version = CK_VERSION(major: 3, minor: 2)
        table.C_GetInfo = { info in
            let result = C_GetInfo(info)
            if result == CKR_OK { info?.pointee.cryptokiVersion = CK_VERSION(major: 3, minor: 2) }
            return result
        }
        table.C_FindObjectsInit = { session, attributes, count in
            entry("C_FindObjectsInit") { library throws(CKError) in
                var template = try Template(attributes, count)
                template.isFromVersion32 = true
                try library.session(session).findInit(template)
            }
        }
        table.C_EncapsulateKey = { _, _, _, _, _, _, _, _ in notSupported("C_EncapsulateKey") }
        table.C_DecapsulateKey = { _, _, _, _, _, _, _, _ in notSupported("C_DecapsulateKey") }
        table.C_VerifySignatureInit = { handle, mechanism, key, signature, length in
            entry("C_VerifySignatureInit") { library throws(CKError) in
                let session = try library.session(handle)
                guard let mechanism else { return session.verifying.cancel() }
                try session.verifyInit(MechanismRequest(mechanism), key: key, signature: Input(signature, length))
            }
        }
        table.C_VerifySignature = { handle, data, length in
            entry("C_VerifySignature") { library throws(CKError) in
                try library.session(handle).verify(Input(data, length), signature: nil)
            }
        }
        table.C_VerifySignatureUpdate = table.C_VerifyUpdate
        table.C_VerifySignatureFinal = { handle in
            entry("C_VerifySignatureFinal") { library throws(CKError) in
                try library.session(handle).verifyFinal(signature: nil)
            }
        }
        table.C_GetSessionValidationFlags = { _, _, _ in notSupported("C_GetSessionValidationFlags") }
        table.C_AsyncComplete = { _, _, _ in notSupported("C_AsyncComplete") }
        table.C_AsyncGetID = { _, _, _ in notSupported("C_AsyncGetID") }
        table.C_AsyncJoin = { _, _, _, _, _ in notSupported("C_AsyncJoin") }
        table.C_WrapKeyAuthenticated = { _, _, _, _, _, _, _, _ in notSupported("C_WrapKeyAuthenticated") }
        table.C_UnwrapKeyAuthenticated = { _, _, _, _, _, _, _, _, _, _ in notSupported("C_UnwrapKeyAuthenticated") }
        return table
    }
}

private func notSupported(_ name: StaticString) -> CK_RV {
    entry(name) { _ throws(CKError) in throw CKError(CKR_FUNCTION_NOT_SUPPORTED) }
}
