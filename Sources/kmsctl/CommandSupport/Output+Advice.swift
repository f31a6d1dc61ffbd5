// SPDX-License-Identifier: Apache-2.0
import Glibc

extension Output {
    /// A remedy as it is printed for this user, on this machine.
    ///
    /// - Parameter cause: the message of the failure.
    package static func advice(_ remedy: String?, after cause: String) -> String? {
        if geteuid() != 0, cause.firstRange(of: String(cString: strerror(EACCES))) != nil {
            let asRoot = "Run this command as root, for example with sudo."
            return remedy.map { "\(asRoot) Otherwise: \($0)" } ?? asRoot
        }
        guard let remedy, remedy.firstRange(of: ".md") != nil else { return remedy }
        let folders = ["/usr/share/kms-pkcs11/doc", "/usr/local/share/kms-pkcs11/doc"]
        guard let folder = folders.first(where: { access($0, F_OK) == 0 }) else {
            return "\(remedy) The manual is in the package kms-pkcs11, and in the source's folder docs."
        }
        return "\(remedy) The manual is in \(folder)."
    }
}
