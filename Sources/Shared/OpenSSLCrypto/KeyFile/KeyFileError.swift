/// Why nothing can be taken out of a file.
package struct KeyFileError: Error, Sendable, Equatable, CustomStringConvertible {
    /// What is wrong, for a sentence that begins with the file's name: "is a Java key store".
    package let reason: String
    /// A sentence with a command, in which FILE stands for the file; nil: there is none that helps.
    private let advice: String?

    init(_ reason: String, advice: String? = nil) {
        self.reason = reason
        self.advice = advice
    }

    package var description: String { reason }

    /// - Parameter path: of the file, as the user named it.
    package func remedy(for path: String) -> String? {
        // The command is there to be copied.
        let isPlain = path.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F && !"'\"\\$`&|;<>()*?[]{}!#~".utf8.contains($0) }
        let word = isPlain ? path : "'" + path.replacing("'", with: "'\\''") + "'"
        return advice?.replacing("FILE", with: word)
    }

    /// This error for a file that is base64 of the faulty one. The commands in the advice need the decoded file.
    var insideBase64: KeyFileError {
        guard self != .unknown, self != .empty else { return .unknown }
        return KeyFileError(
            "is base64 of a file that \(reason)",
            advice: advice == nil ? nil : "Decode it: base64 -di FILE >NEW; then use NEW.")
    }

    static var empty: KeyFileError { KeyFileError("is empty") }

    static var unknown: KeyFileError {
        KeyFileError("contains no certificate or key in a known format (PEM or DER, PKCS #7, PKCS #12)")
    }

    static var utf16: KeyFileError {
        KeyFileError("is UTF-16", advice: "Convert it: iconv -f UTF-16 -t UTF-8 FILE >NEW; then use NEW.")
    }

    static func damaged(_ how: String) -> KeyFileError { KeyFileError("is damaged: \(how)") }

    static var locked: KeyFileError {
        KeyFileError(
            "cannot be opened with this passphrase",
            advice: "Check the passphrase. If it is right, the encryption may be outdated (RC2, DES) and need OpenSSL's"
                + " legacy provider, the file legacy.so.")
    }
}
