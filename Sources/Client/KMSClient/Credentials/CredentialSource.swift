internal import KMSConfiguration
package import KMSSupport
internal import KMSTransport

/// Where a PIN or an `api_key` comes from: the key itself, a file, or a variable.
///
/// libp11 0.4.12 cuts a PIN in a URI at 32 characters, and a PIN in openssl.cnf is there for everyone to read; the short
/// forms answer both.
package enum CredentialSource {
    /// The PIN that selects the slot's own credential, for programs that refuse an empty PIN.
    package static var configuredPIN: String { "configured" }

    /// - Parameters:
    ///   - text: the credential itself; `file:/path` or `file:///path`, a file that holds just the credential, or a
    ///     configuration file with `api_key`; `env:NAME`.
    ///   - endpoints: those that will receive the credential. A configuration file gives it only to its own.
    /// - Throws: a sentence that names file or variable, never a secret.
    package static func resolve(
        _ text: String, for endpoints: [String], environment: (String) -> String?
    ) throws(CredentialError) -> Secret {
        try resolve(text, for: endpoints, environment: environment, hops: 2)
    }

    /// Only a reference becomes a `String`, which cannot be zeroed.
    package static func resolve(
        _ pin: Secret, for endpoints: [String], environment: (String) -> String?
    ) throws(CredentialError) -> Secret {
        guard isReference(pin) else { return try word(pin, origin: "the credential") }
        return try resolve(pin.text, for: endpoints, environment: environment)
    }

    package static func isReference(_ pin: Secret) -> Bool {
        pin.withBytes { $0.starts(with: "file:".utf8) || $0.starts(with: "env:".utf8) }
    }

    /// The unparsed content of a `file:` or `env:` reference to a password, which may contain any character.
    static func content(of reference: String, environment: (String) -> String?) throws(CredentialError) -> Secret {
        var text = reference
        if text.hasPrefix("env:") { text = try variable(text, environment) }
        // A variable can name another variable, or a file.
        if text.hasPrefix("env:") { text = try variable(text, environment) }
        guard text.hasPrefix("file:") else { return Secret(text) }
        return try read(path(String(text.dropFirst(5))))
    }

    /// Reads a reference to a password that a server checks.
    static func password(_ reference: String, environment: (String) -> String?) throws(CredentialError) -> Secret {
        let content = try content(of: reference, environment: environment)
        do throws(SecretTextError) {
            return try SecretText.phrase(content)
        } catch {
            throw CredentialError("\(reference) \(error.reason)")
        }
    }

    /// The explanation for a refused credential that looks like the path of a file.
    package static func pathMistake(in credential: Secret) -> String? {
        let isPath = credential.withBytes { bytes in ["/", "./", "../", "~/"].contains { bytes.starts(with: $0.utf8) } }
        guard isPath else { return nil }
        return "the credential looks like a path; to read it from a file, write file:/path/to/file"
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
        _ text: String, for endpoints: [String], environment: (String) -> String?, hops: Int
    ) throws(CredentialError) -> Secret {
        guard isReference(text) else { return try word(Secret(text), origin: "the credential") }
        guard hops > 0 else {
            throw CredentialError("too many nested file: or env: references; refer to the credential directly")
        }
        if text.hasPrefix("env:") {
            let name = String(text.dropFirst(4))
            let value = try variable(text, environment)
            if isReference(value) {
                return try resolve(value, for: endpoints, environment: environment, hops: hops - 1)
            }
            return try word(Secret(value), origin: "environment variable \(name)")
        }
        let path = try path(String(text.dropFirst(5)))
        let content = try read(path)
        return try credential(
            in: content, of: "credential file \(path)", for: endpoints, environment: environment, hops: hops - 1)
    }

    private static func variable(_ reference: String, _ environment: (String) -> String?) throws(CredentialError)
        -> String
    {
        let name = String(reference.dropFirst(4))
        guard !name.isEmpty else { throw CredentialError("env: without a name; write env:NAME") }
        guard let value = environment(name) else {
            throw CredentialError(
                "environment variable \(Redaction.variable(name)) is not set; set it for this process")
        }
        return value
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
        in content: Secret, of origin: String, for endpoints: [String], environment: (String) -> String?, hops: Int = 1
    ) throws(CredentialError) -> Secret {
        guard !content.withBytes({ $0.starts(with: "-----BEGIN ".utf8) }) else {
            throw CredentialError("\(origin) is a PEM file; use the file with the API key or token")
        }
        var password: Secret?
        do throws(SecretTextError) {
            let word = try SecretText.credential(content)
            if !isTable(word) { return word }
            if hasUserName(word), SecretText.problem(content) == nil { password = word }
        } catch {
            guard error == .noWord else { throw CredentialError("\(origin) \(error.reason)") }
        }
        let document: ConfigurationDocument
        do {
            document = try ConfigurationDocument(text: content)
        } catch {
            if let password { return password }
            throw CredentialError(
                "\(origin) contains neither a plain credential nor TOML with api_key"
                    + (error.line > 0 ? " (line \(error.line))" : ""))
        }
        guard let entry = document.root["api_key"], case .text(let value) = entry.value else {
            throw CredentialError("\(origin) has no api_key = \"…\"")
        }
        let own = recipients(in: document.root)
        let used = ConfigurationDocument.Value.texts(endpoints).endpoints
        if let first = own.first, let other = used.first(where: { !own.contains($0) }) {
            throw CredentialError(
                "\(origin) is for \(first), so its api_key is not sent to \(other); set KMS_PKCS11_CONF to that file,"
                    + " or use a credential of \(other)")
        }
        return try resolve(value, for: endpoints, environment: environment, hops: hops)
    }

    /// The endpoints beside a configuration file's top-level `api_key`, or else those of the slots that inherit it.
    private static func recipients(in table: ConfigurationDocument.Table) -> [String] {
        if let value = (table["api_endpoint"] ?? table["endpoints"])?.value { return value.endpoints }
        guard case .tables(let slots)? = table["slot"]?.value else { return [] }
        return slots.filter { $0["api_key"] == nil }.flatMap(recipients)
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
            return try SecretText.credential(text)
        } catch {
            throw CredentialError("\(origin) \(error.reason)")
        }
    }
}

extension ConfigurationDocument.Value {
    /// The URLs of `api_endpoint` or `endpoints`, as a slot spells them. An invalid URL, which can contain a password,
    /// equals no slot's.
    var endpoints: [String] {
        switch self {
        case .text(let address): [(try? EndpointURL(address, allowsLoopbackHTTP: true).text) ?? "an invalid URL"]
        case .texts(let addresses): addresses.flatMap { Self.text($0).endpoints }
        default: []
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
