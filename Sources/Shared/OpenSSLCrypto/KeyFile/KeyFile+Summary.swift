extension KeyFile {
    /// What is in the file, for a sentence: "2 private keys and a certificate".
    package var summary: String {
        let parts =
            [
                KeyFile.count(privateKeys.count, "private key"), KeyFile.count(publicKeys.count, "public key"),
                KeyFile.count(certificates.count, "certificate"),
                KeyFile.count(requests.count, "certificate request"),
            ].compactMap(\.self) + locked.map(\.summary) + others
        guard let last = parts.last else { return "nothing" }
        return parts.count == 1 ? last : parts.dropLast().joined(separator: ", ") + " and " + last
    }

    private static func count(_ count: Int, _ name: String) -> String? {
        count == 0 ? nil : count == 1 ? "a \(name)" : "\(count) \(name)s"
    }

    /// The error of who looks for one thing and finds others.
    ///
    /// - Parameter wanted: "certificate" or "private key".
    package func lacks(_ wanted: String) -> KeyFileError {
        // An encrypted key may be a key, but no certificate.
        guard !isLocked || wanted == "certificate" && !isPKCS12 else { return needsPassphrase }
        let isRequest = wanted == "certificate" && !requests.isEmpty
        return KeyFileError(
            "contains \(summary), not a \(wanted)",
            advice: isRequest ? "Have a CA issue a certificate for this CSR, and use that certificate." : nil)
    }

    /// The error of who cannot ask for a passphrase, with the command that takes it off. OpenSSL's algorithms of former
    /// times are among those that it may need, and they do no harm where it does not.
    package var needsPassphrase: KeyFileError {
        let error =
            isPKCS12
            ? KeyFileError(
                "is a PKCS #12 file that needs a passphrase",
                advice: "Convert it: openssl pkcs12 -in FILE -legacy -noenc -out NEW; then use NEW.")
            : KeyFileError(
                "needs a passphrase",
                advice: "Decrypt it: openssl pkey -provider default -provider legacy -in FILE -out NEW; then use NEW.")
        return isBase64 ? error.insideBase64 : error
    }
}

extension LockedContent {
    fileprivate var summary: String {
        switch self {
        case .key, .traditionalKey: "an encrypted private key"
        case .pkcs12: "a PKCS #12 file"
        }
    }
}
