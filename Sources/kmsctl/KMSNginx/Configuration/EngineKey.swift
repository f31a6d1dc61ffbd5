// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin

/// The argument of a key line that names its key: `engine:ID:NAME` or `store:SCHEME:NAME`. It does not keep a PIN.
///
/// The forms of NAME are those of `OpenSSLProvider/References/key_name.c`.
package struct EngineKey {
    package enum Loader: Equatable {
        case engine(id: String)
        case store(scheme: String)
    }

    package let loader: Loader
    /// The argument without the key's name.
    package let title: String
    package let label: String?
    package let hasPIN: Bool

    package init?(_ argument: String) {
        let parts = argument.split(separator: ":", maxSplits: 2).map(String.init)
        guard parts.count > 1, ["engine", "store"].contains(parts[0]) else { return nil }
        loader = parts[0] == "engine" ? .engine(id: parts[1]) : .store(scheme: parts[1])
        title = "\(parts[0]):\(parts[1]):…"
        let name = parts.dropFirst(2).joined()
        hasPIN = name.contains("pin-value=") || name.contains("pin-source=")
        let start = name.hasPrefix("slot_") ? name.drop { $0 != "-" }.dropFirst() : name[...]
        if loader == .store(scheme: "kms") {
            label = name
        } else if start.hasPrefix("label_") {
            label = String(start.trimmingPrefix("label_"))
        } else {
            label = ReferenceURI("pkcs11:" + name.trimmingPrefix("pkcs11:")).name
        }
    }
}
