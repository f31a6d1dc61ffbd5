// SPDX-License-Identifier: Apache-2.0
internal import KMSConfiguration
package import KMSSupport
internal import KMSTransport

/// Explanations for a PIN that does not do what its user expects.
package enum PINMistakes {
    /// The explanation for a refused PIN whose length is the limit of a program's prompt.
    package static func truncation(of pin: Secret) -> String? {
        let limits = [127: "pkcs11-tool's prompt", 32: "the prompt of libp11 0.4.12"]
        guard let prompt = limits[pin.count] else { return nil }
        return "the PIN has \(pin.count) characters, and \(prompt) drops all further ones;"
            + " for a longer credential, enter file:/path/to/file instead"
    }

    /// The warning for a PIN that names a configuration file with another KMS. Only `api_key` is read from that file.
    package static func otherEndpoint(
        inFileOf pin: Secret, than endpoints: [String], environment: (String) -> String?
    ) -> String? {
        guard CredentialSource.isReference(pin),
            let content = try? CredentialSource.content(of: pin.text, environment: environment),
            // A plain credential must not become a `String`, which cannot be zeroed.
            content.withBytes({ $0.contains(UInt8(ascii: "\"")) || $0.contains(UInt8(ascii: "'")) }),
            let document = try? ConfigurationDocument(content.withBytes { Array($0) }),
            case .text(let address)? = document.root["api_endpoint"]?.value,
            let named = try? EndpointURL(address).text
        else { return nil }
        let own = endpoints.map { (try? EndpointURL($0).text) ?? $0 }
        guard let used = own.first, !own.contains(named) else { return nil }
        return
            "the PIN's file names the endpoint \(named), but only its api_key is read, and \(used) gets that API key;"
            + " to use the whole file, set KMS_PKCS11_CONF to its path, and unset FORTANIX_API_ENDPOINT"
    }
}
