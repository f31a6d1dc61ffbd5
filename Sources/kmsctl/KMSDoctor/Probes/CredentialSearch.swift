// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSClient
import KMSNginx
import KMSSupport

/// Finds credentials that every user can read, in configuration files and in the files that these name.
///
/// It reads lines of `name = value` instead of parsing each format, because a file exposes its secrets even if it has a
/// syntax error or is not in use.
struct CredentialSearch {
    enum Format { case openSSL, module, unit, lego, credential, keyReference, other }

    /// The place of a secret. It contains no part of the secret.
    struct Finding {
        var path: String
        /// The path, and the line if the file has lines.
        var place: String
        var what: String
        var format: Format
        /// systemd shows a unit's Environment= to every user, whatever the mode of the file.
        var isInUnitEnvironment: Bool
    }

    private struct Visit: Hashable {
        var path: String
        var format: Format
    }

    private(set) var findings: [Finding] = []
    private var visits: Set<Visit> = []
    private var reported: Set<String> = []
    private var depth = 0

    /// The variables that hold a credential or name a file.
    static var variables: [String] { secretVariables + Configuration.pathVariables }

    private static var secretVariables: [String] {
        [
            "CLOUDHSM_PIN", "FORTANIX_API_KEY", "BAO_TOKEN", "VAULT_TOKEN", "AWS_SECRET_ACCESS_KEY",
            "AZURE_CLIENT_SECRET", "AZURE_CLIENT_CERTIFICATE_PASSWORD", "KMSCTL_PASSWORD", "KMS_PKCS11_API_KEY",
            "KMS_PKCS11_CLIENT_SECRET", "KMS_PKCS11_CLIENT_CERTIFICATE_PASSWORD",
        ]
    }

    private static var maxDepth: Int { 16 }

    private static func secretNames(in format: Format) -> [String] {
        let own: [String] =
            switch format {
            case .openSSL: ["PIN", "pkcs11-module-token-pin"]
            case .module, .credential: ["api_key", "client_secret", "client_certificate_password"]
            case .lego: ["--hmac", "--eab.hmac"]
            case .unit, .keyReference, .other: []
            }
        return own + secretVariables + ["pin-value"]
    }

    /// Searches a file. One that this user cannot read is not readable by every user either, so it is ignored.
    mutating func add(_ path: String, _ format: Format) {
        var status = stat()
        guard depth < Self.maxDepth, let real = Path.resolved(path),
            visits.insert(Visit(path: real, format: format)).inserted,
            stat(real, &status) == 0, let content = Self.content(of: path, format)
        else { return }
        depth += 1
        defer { depth -= 1 }
        let isExposed = FileExposure.isWorldReadable(mode: status.st_mode) && Self.isReachable(real)
        content.withBytes { bytes in
            let lines = bytes.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map(Line.init)
            let isOneWord = format == .credential && lines.reduce(0, { $0 + $1.words.count }) == 1
            for (index, line) in lines.enumerated() {
                let isInUnit = format == .unit && line.words.first?.text == "Environment"
                guard let what = secret(in: line, format, isOneWord: isOneWord), isExposed || isInUnit,
                    reported.insert("\(real):\(index)").inserted
                else { continue }
                let place = format == .keyReference ? path : "\(path):\(index + 1)"
                findings.append(
                    Finding(path: path, place: place, what: what, format: format, isInUnitEnvironment: isInUnit))
            }
        }
    }

    private static func content(of path: String, _ format: Format) -> Secret? {
        if format == .keyReference {
            return if case .reference(let uri, _)? = try? KeyFiles.kind(of: path) { Secret(uri) } else { nil }
        }
        guard var file = try? GivenFile(path: path, limit: 16 << 20) else { return nil }
        return file.takeContent()
    }

    /// Searches the file that a setting names, if it names one.
    mutating func follow(_ name: String, _ value: String) {
        let isCredential = value.hasPrefix("file:") || name == "pin-source" || name == "--api-key-file"
        // A dash before the path of an EnvironmentFile makes it optional.
        let path = String(value.trimmingPrefix("file:").trimmingPrefix("-"))
        guard path.hasPrefix("/") else { return }
        switch name {
        case "OPENSSL_CONF", ".include":
            for file in [path] + NginxConfiguration.expand(path + "/*") { add(file, .openSSL) }
        case "EnvironmentFile":
            for file in NginxConfiguration.expand(path) { add(file, .other) }
        case _ where Configuration.pathVariables.contains(name): add(path, .module)
        case _ where isCredential: add(path, .credential)
        default: break
        }
    }

    /// Describes the secret of a line, and follows the line's references to other files.
    private mutating func secret(in line: Line, _ format: Format, isOneWord: Bool) -> String? {
        var found: String?
        if isOneWord, let word = line.words.first?.text {
            follow("", word)
            if !Self.isIndirect(word) { found = "the credential in this file" }
        }
        let names = Self.secretNames(in: format)
        for (name, value) in line.settings {
            let isSecret = names.contains(name) || (format == .lego && Self.isSecretOfProvider(name))
            // Other settings use file: for files that are no credentials.
            if isSecret || name == "pin-source" || !value.hasPrefix("file:") { follow(name, value) }
            if isSecret, !Self.isIndirect(value), !value.hasPrefix("$") { found = "the value of \(name)" }
        }
        // An API key is recognizable anywhere: in a comment, a command line, or a variable with any name.
        return found ?? (line.words.contains { Self.isAPIKey($0.text) } ? "an API key" : nil)
    }

    private static func isIndirect(_ value: String) -> Bool {
        CredentialSource.isReference(value) || value == CredentialSource.configuredPIN
    }

    /// Each of lego's DNS providers has its own variables, so their endings must tell.
    private static func isSecretOfProvider(_ name: String) -> Bool {
        ["TOKEN", "SECRET", "KEY", "PASSWORD", "PASS", "PASSPHRASE", "HMAC", "CREDENTIALS"].contains(
            where: name.hasSuffix)
            && name != "GOOGLE_APPLICATION_CREDENTIALS"
    }

    /// Whether the word is the Base64 of a UUID, a colon and more.
    private static func isAPIKey(_ word: String) -> Bool {
        guard word.utf8.count > 52, let start = Data(base64Encoded: Data(word.utf8.prefix(52))), start.count > 36
        else { return false }
        let bytes = Array(start)
        return bytes[36] == UInt8(ascii: ":") && UUID(uuidString: String(decoding: bytes[..<36], as: UTF8.self)) != nil
    }

    /// Whether every user can enter all folders above the file.
    private static func isReachable(_ path: String) -> Bool {
        path.indices.filter { path[$0] == "/" }.allSatisfy { slash in
            var status = stat()
            return stat(String(path[...slash]), &status) == 0 && status.st_mode & S_IXOTH != 0
        }
    }
}

/// One line of a configuration file, a unit, a shell script or a PKCS#11 URI.
private struct Line {
    /// Each word, with the separators before it.
    var words: [(gap: String, text: String)] = []

    init(_ bytes: Slice<UnsafeRawBufferPointer>) {
        func isSeparator(_ byte: UInt8) -> Bool { byte <= 0x20 || "\"'=;&?#".utf8.contains(byte) }
        var rest = bytes
        while let start = rest.firstIndex(where: { !isSeparator($0) }) {
            let end = rest[start...].firstIndex(where: isSeparator) ?? rest.endIndex
            words.append(
                (String(decoding: rest[..<start], as: UTF8.self), String(decoding: rest[start..<end], as: UTF8.self)))
            rest = rest[end...]
        }
    }

    /// The names and values before a comment.
    var settings: [(name: String, value: String)] {
        let isComment = words.first?.gap.contains(";") ?? true
        let code = isComment ? [] : Array(words.prefix { !$0.gap.contains("#") })
        return zip(code, code.dropFirst()).compactMap { name, value -> (name: String, value: String)? in
            // `A= B=1` and `A="" B=1` give A no value.
            let gap = value.gap.filter { !$0.isWhitespace }
            let isEmpty = value.gap.hasPrefix("= ") && name.gap.contains("=")
            let isOption = name.text == ".include" || name.text.hasPrefix("--")
            guard ["=", "=\"", "='"].contains(gap) && !isEmpty || isOption else { return nil }
            // The first attribute of a URI follows the scheme, and a URI can escape the characters of a path.
            let escapes = [("%2F", "/"), ("%2f", "/"), ("%3A", ":"), ("%3a", ":")]
            let text = escapes.reduce(value.text) { $0.replacing($1.0, with: $1.1) }
            return (String(name.text.split(separator: ":").last ?? ""), text)
        }
    }
}
