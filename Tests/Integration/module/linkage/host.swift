// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Glibc

let module = dlopen(CommandLine.arguments[1], RTLD_NOW | RTLD_LOCAL)
let getInterface = unsafeBitCast(dlsym(module, "C_GetInterface"), to: CK_C_GetInterface.self)
for (major, minor) in [(2, 40), (3, 0), (3, 1), (3, 2)] as [(UInt8, UInt8)] {
    var version = CK_VERSION(major: major, minor: minor)
    var interface: CK_INTERFACE_PTR?
    guard getInterface(nil, &version, &interface, 0) == CKR_OK else { continue }
    let functions = interface?.pointee.pFunctionList.load(as: CK_FUNCTION_LIST.self)
    let results = [functions?.C_Finalize(nil), functions?.C_Initialize(nil), functions?.C_Finalize(nil)]
    print("\(major).\(minor)", results == [CKR_CRYPTOKI_NOT_INITIALIZED, CKR_OK, CKR_OK])
}
