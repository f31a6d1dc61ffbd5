// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import KMSSupport

extension Token {
    /// Says why a search before C_Login finds nothing.
    ///
    /// Most programs search first and log in afterwards, so this is a warning only for pkcs11-tool, which logs in first.
    func explainEmptySearch() {
        let cause = "C_FindObjects before C_Login finds nothing on the token \"\(label)\""
        guard Self.programName != "pkcs11-tool" else {
            return Log.warning("\(cause). Add --login, or set api_key in the module's configuration")
        }
        Log.info(
            "\(cause). Some programs (OpenVPN, strongSwan) look for certificates and public keys before they log in: for"
                + " them, set api_key in the module's configuration")
    }

    /// glibc declares this variable only with `_GNU_SOURCE`, so Swift does not import it.
    private static var programName: String? {
        let variable = dlsym(nil, "program_invocation_short_name")
        return variable?.load(as: UnsafePointer<CChar>?.self).map { String(cString: $0) }
    }
}
