internal import KMSConfiguration
package import KMSSupport

/// Where a PIN or an `api_key` comes from: the key itself, a file, or a variable.
///
/// libp11 0.4.12 cuts a PIN in a URI at 32 characters, and a PIN in openssl.cnf is there for everyone to read; the short
/// forms answer both.
package enum CredentialSource {
    /// The PIN that selects the slot's own credential, for programs that refuse an empty PIN.
    package static var configuredPIN: String { "configured" }

    /// - Parameter text: the credential itself; `file:/path` or `file:///path`, a file that holds just the credential,
    ///   or a configuration file with `api_key`; `env:NAME`.
    /// - Throws: a sentence that names file or variable, never anything of their content.
    package static func resolve(
        _ text: String, environment: (String) -> String?
    ) throws(CredentialError) -> Secret {
        try resolve(text, environment: environment, hops: 2)
    }

    /// Only a reference becomes a `String`, which cannot be zeroed.
    package static func resolve(_ pin: Secret, environment: (String) -> String?) throws(CredentialError) -> Secret {
        try isReference(pin) ? resolve(pin.text, environment: environment) : word(pin, origin: "the credential")
    }

    package static func isReference(_ pin: Secret) -> Bool {
        pin.withBytes { $0.starts(with: "file:".utf8) || $0.starts(with: "env:".utf8) }
    }

    /// Reads a `file:` reference to a secret that may contain any punctuation, and so cannot be told from TOML.
    static func plainSecret(inFile reference: String) throws(CredentialError) -> Secret {
        let path = try path(String(reference.dropFirst(5)))
        return try word(read(path), origin: "credential file \(path)")
    }

    /// Whether the text names a file or a variable, and is not the credential itself.
    package static func isReference(_ text: String) -> Bool { text.hasPrefix("file:") || text.hasPrefix("env:") }

    /// Whether the text is a reference, and has no secret in place of its path or name.
    static func isPrintable(_ text: String, environment: (String) -> String?) -> Bool {
        if text.hasPrefix("file:") { return Redaction.isPath(String(text.dropFirst(5))) }
        let name = String(text.dropFirst(4))
        return text.hasPrefix("env:") && (environment(name) != nil || Redaction.variable(name) == name)
    }

    /// - Parameter hops: how many references may still follow; a file or variable may name another one, once.
    private static func resolve(
        _ text: String, environment: (String) -> String?, hops: Int
    ) throws(CredentialError) -> Secret {
        guard isReference(text) else { return try word(Secret(text), origin: "the credential") }
        guard hops > 0 else {
            throw CredentialError("too many nested file: or env: references; refer to the credential directly")
        }
        if text.hasPrefix("env:") {
            let name = String(text.dropFirst(4))
            guard !name.isEmpty else { throw CredentialError("env: without a name; write env:NAME") }
            guard let value = environment(name) else {
                throw CredentialError(
                    "environment variable \(Redaction.variable(name)) is not set; set it for this process")
            }
            if isReference(value) { return try resolve(value, environment: environment, hops: hops - 1) }
            return try word(Secret(value), origin: "environment variable \(name)")
        }
        let path = try path(String(text.dropFirst(5)))
        let content = try read(path)
        return try credential(in: content, of: "credential file \(path)", environment: environment, hops: hops - 1)
    }

    /// `/path` of `/path` and `///path`; a host between the slashes has no meaning here.
    private static func path(_ text: String) throws(CredentialError) -> String {
        let path = text.hasPrefix("///") ? String(text.dropFirst(2)) : text
        guard path.hasPrefix("/"), !path.hasPrefix("//") else {
            throw CredentialError("file: needs an absolute path; write file:/path/to/file")
        }
        return path
    }

    private static func read(_ path: String) throws(CredentialError) -> Secret {
        let file = try CredentialContent(path: path, limit: 1 << 16, failure: "cannot read credential file")
        guard !file.isWorldReadable else {
            throw CredentialError(
                "every user of this machine can read credential file \(path); chmod 600 it (Kubernetes: defaultMode: 0440)",
                isPermission: true)
        }
        return file.secret
    }

    /// What a file holds: the credential and nothing else, or TOML with `api_key`.
    ///
    /// - Parameters:
    ///   - origin: the file, for errors.
    ///   - hops: as above.
    package static func credential(
        in content: Secret, of origin: String, environment: (String) -> String?, hops: Int = 1
    ) throws(CredentialError) -> Secret {
        guard !content.withBytes({ $0.starts(with: "-----BEGIN ".utf8) }) else {
            throw CredentialError("\(origin) is a PEM file; use the file with the API key or token")
        }
        var password: Secret?
        do throws(SecretTextError) {
            let word = try SecretText.word(content)
            if !isTable(word) { return word }
            if hasUserName(word), SecretText.problem(content) == nil { password = word }
        } catch {
            guard error != .empty else { throw CredentialError("\(origin) \(error.reason)") }
        }
        let document: ConfigurationDocument
        do {
            document = try ConfigurationDocument(content.withBytes { Array($0) })
        } catch {
            if let password { return password }
            throw CredentialError(
                "\(origin) contains neither a plain credential nor TOML with api_key"
                    + (error.line > 0 ? " (line \(error.line))" : ""))
        }
        guard let entry = document.root["api_key"], case .text(let value) = entry.value else {
            throw CredentialError("\(origin) has no api_key = \"…\"")
        }
        return try resolve(value, environment: environment, hops: hops)
    }

    /// `key=value` or `key="value"`. In base64 only the end has equals signs.
    private static func isTable(_ word: Secret) -> Bool {
        word.withBytes { bytes in
            let equals = UInt8(ascii: "=")
            return bytes.contains { "\"'".utf8.contains($0) } || bytes.drop { $0 != equals }.contains { $0 != equals }
        }
    }

    /// `user:password`, whose password may have equals signs and quotation marks.
    private static func hasUserName(_ word: Secret) -> Bool {
        word.withBytes { bytes in
            let name = bytes.prefix { $0 != UInt8(ascii: ":") }
            return !name.isEmpty && name.count < bytes.count && !name.elementsEqual("api_key".utf8)
                && !name.contains { "=#[{\"'".utf8.contains($0) }
        }
    }

    /// No line end stays in it, with which a PIN could add headers to a request.
    static func word(_ text: Secret, origin: String) throws(CredentialError) -> Secret {
        do throws(SecretTextError) {
            return try SecretText.word(text)
        } catch {
            throw CredentialError("\(origin) \(error.reason)")
        }
    }
}

/// A credential could not be had. The message names its source, never its content.
package struct CredentialError: Error, Sendable, CustomStringConvertible {
    package var description: String
    /// A file may not be read by this user, or may be read by too many.
    package var isPermission: Bool

    package init(_ description: String, isPermission: Bool = false) {
        self.description = description
        self.isPermission = isPermission
    }
}
