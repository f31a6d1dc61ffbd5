// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSNginx

/// The argument of a key line that names a key by a URI, as in `engine:pkcs11:label_www`.
struct EngineKey {
    /// The argument without the key's name, which can contain a PIN.
    let title: String
    /// The key's label, if the URI has one.
    let label: String?

    static var hint: String {
        "To get renewal, and a start of NGINX without the KMS, repeat `kmsctl server add`, and adopt with --engine-keys."
    }

    init?(_ argument: String) {
        guard KeySource(withoutFile: argument)?.isInKMS == true else { return nil }
        let parts = argument.split(separator: ":", maxSplits: 2)
        title = parts.prefix(2).joined(separator: ":") + ":…"
        let name = parts.dropFirst(2).first?.trimmingPrefix("pkcs11:") ?? ""
        if name.contains("=") {
            label = ReferenceURI("pkcs11:" + name).name
        } else {
            label = name.firstRange(of: "label_").map { String(name[$0.upperBound...]) }
        }
    }
}
