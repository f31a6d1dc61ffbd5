// SPDX-License-Identifier: Apache-2.0
package import KMSSupport

/// Explanations for a PIN that does not do what its user expects.
package enum PINMistakes {
    /// The explanation for a refused PIN whose length is the limit of a program's prompt.
    package static func truncation(of pin: Secret) -> String? {
        let limits = [127: "pkcs11-tool's prompt", 32: "the prompt of libp11 0.4.12"]
        guard let prompt = limits[pin.count] else { return nil }
        return "the PIN has \(pin.count) characters, and \(prompt) drops all further ones;"
            + " for a longer credential, enter file:/path/to/file instead"
    }
}
