// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials

extension Environment {
    /// The `KMS_PKCS11_` variables that have no effect. Load the whole configuration first.
    package static var unknownSettings: [String] {
        let readElsewhere = ["KMS_PKCS11_CONF", "KMS_PKCS11_MODULE", "KMS_PKCS11_ALLOW_WORLD_READABLE"]
        return ProcessInfo.processInfo.environment.filter { name, value in
            name.hasPrefix("KMS_PKCS11_") && !value.isEmpty && !wasRead(name) && !readElsewhere.contains(name)
        }.keys.sorted()
    }
}
