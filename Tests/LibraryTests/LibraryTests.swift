// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Foundation
import Testing

/// The built library, loaded as a PKCS#11 program loads it.
struct LibraryTests {
    @Test func aProgramCallsItThroughTheFunctionList() async {
        // The module reads the environment, so it gets a process of its own.
        await #expect(processExitsWith: .success) {
            let sample = URL(filePath: "../../pkcs11-conf/kms-pkcs11.conf", relativeTo: URL(filePath: #filePath))
            clearenv()
            setenv("KMS_PKCS11_CONF", sample.path, 1)
            setenv("FORTANIX_API_ENDPOINT", "https://127.0.0.1:1", 1)
            try useToken(loadFunctionList())
        }
    }
}

private func loadFunctionList() throws -> CK_FUNCTION_LIST {
    let folder = URL(filePath: "/proc/self/exe").resolvingSymlinksInPath().deletingLastPathComponent()
    let library = try #require(dlopen(folder.path + "/libkms_pkcs11.so", RTLD_NOW), "\(String(cString: dlerror()))")
    let symbol = try #require(dlsym(library, "C_GetFunctionList"))
    var list: UnsafeMutablePointer<CK_FUNCTION_LIST>?
    try #require(unsafeBitCast(symbol, to: CK_C_GetFunctionList.self)(&list) == CKR_OK)
    return try #require(list).pointee
}

/// None of these calls needs the KMS.
private func useToken(_ module: CK_FUNCTION_LIST) throws {
    var slot = CK_SLOT_ID()
    var count = CK_ULONG(1)
    #expect(module.C_GetSlotList(1, &slot, &count) == CKR_CRYPTOKI_NOT_INITIALIZED)
    try #require(module.C_Initialize(nil) == CKR_OK)
    try #require(module.C_GetSlotList(1, &slot, &count) == CKR_OK)

    var token = CK_TOKEN_INFO()
    try #require(module.C_GetTokenInfo(slot, &token) == CKR_OK)
    let label = withUnsafeBytes(of: token.label) { String(decoding: $0, as: UTF8.self) }
    #expect(label.hasPrefix("Fortanix Token "))

    var session = CK_SESSION_HANDLE()
    try #require(module.C_OpenSession(slot, CKF_SERIAL_SESSION, nil, nil, &session) == CKR_OK)
    var mechanism = CK_MECHANISM(mechanism: CKM_SHA256, pParameter: nil, ulParameterLen: 0)
    var message = Array("abc".utf8)
    var digest = [UInt8](repeating: 0, count: 32)
    var length = CK_ULONG(digest.count)
    try #require(module.C_DigestInit(session, &mechanism) == CKR_OK)
    try #require(module.C_Digest(session, &message, 3, &digest, &length) == CKR_OK)
    #expect(Data(digest).base64EncodedString() == "ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0=")

    #expect(module.C_CloseSession(session) == CKR_OK)
    #expect(module.C_DigestInit(session, &mechanism) == CKR_SESSION_HANDLE_INVALID)
    #expect(module.C_Finalize(nil) == CKR_OK)
}
