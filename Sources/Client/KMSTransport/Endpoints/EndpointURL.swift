internal import FoundationEssentials

/// A KMS's address: `https://host[:port][/path]`.
package struct EndpointURL: Sendable, Equatable, CustomStringConvertible {
    package struct Failure: Error {
        /// What is wrong and what to write instead; never the address itself when it holds a password.
        package var reason: String
    }

    /// A name, an IPv4 address, or an IPv6 address without brackets.
    package var host: String
    package var port: Int
    /// Without a trailing slash: empty or `/…`.
    package var path: String
    /// As requests use it, scheme included, without a trailing slash.
    package var text: String
    /// http://, to this very machine or an address that only it reaches.
    package var isPlain: Bool

    package var description: String { text }

    /// The host as it stands in a URL.
    package var bracketedHost: String { host.contains(":") ? "[\(host)]" : host }

    /// - Parameters:
    ///   - address: a bare host is taken as `https://host`.
    ///   - allowsLoopbackHTTP: http:// to 127.0.0.0/8, ::1 or localhost, which nobody else can listen to.
    ///   - plainAddresses: http:// to these very addresses, without brackets and in lower case.
    package init(
        _ address: String, allowsLoopbackHTTP: Bool = false, plainAddresses: [String] = []
    ) throws(Failure) {
        var rest = address[...]
        var isPlain = false
        if let scheme = Self.scheme(of: rest) {
            isPlain = scheme == "http" && (allowsLoopbackHTTP || !plainAddresses.isEmpty)
            guard isPlain || scheme != "http" else {
                throw Failure(reason: "http:// would send credentials unencrypted; use https://")
            }
            guard isPlain || scheme == "https" else {
                throw Failure(reason: "the scheme must be https; write https://host[:port]")
            }
            rest = rest.dropFirst(scheme.utf8.count + 3)
        }
        guard !rest.utf8.contains(UInt8(ascii: "@")) else {
            throw Failure(reason: "a user name or password is not allowed in an address; use api_key")
        }
        let allowed = rest.utf8.allSatisfy { byte in
            byte > 0x20 && byte < 0x7F && byte != UInt8(ascii: "?") && byte != UInt8(ascii: "#")
        }
        guard allowed else {
            throw Failure(reason: "spaces, ? and # are not allowed in an address; write https://host[:port][/path]")
        }
        let slash = rest.firstIndex(of: "/") ?? rest.endIndex
        var path = rest[slash...]
        while path.hasSuffix("/") { path = path.dropLast() }
        let (host, port, isLiteral) = try Self.authority(rest[..<slash])
        let isNear = allowsLoopbackHTTP && Self.isLoopback(host) || plainAddresses.contains(String(host))
        guard !isPlain || isNear else {
            throw Failure(
                reason: "http:// would send requests unencrypted; use https://, or http:// to 127.0.0.1")
        }
        self.host = String(host)
        self.port = port ?? (isPlain ? 80 : 443)
        self.isPlain = isPlain
        self.path = String(path)
        text =
            (isPlain ? "http://" : "https://") + (isLiteral ? "[\(host)]" : String(host))
            + (port.map { ":\($0)" } ?? "") + path
    }

    /// In lower case; nil without `://`.
    static func scheme(of address: Substring) -> String? {
        guard let colon = address.firstIndex(of: ":"), address[colon...].hasPrefix("://") else { return nil }
        return address[..<colon].lowercased()
    }

    private static func authority(
        _ text: Substring
    ) throws(Failure) -> (host: Substring, port: Int?, isLiteral: Bool) {
        guard let url = URLComponents(string: "https://\(text)", encodingInvalidCharacters: false),
            let host = url.encodedHost, !text.hasSuffix(":")
        else {
            throw Failure(reason: "the host or port is invalid; write https://host[:port] or https://[address]:port")
        }
        let isLiteral = host.hasPrefix("[")
        let name = isLiteral ? host.dropFirst().dropLast() : host[...]
        guard !name.isEmpty else { throw Failure(reason: "the host is missing; write https://host[:port]") }
        // The library also takes escapes, an IPv6 zone and much punctuation.
        guard
            name.allSatisfy({
                isLiteral ? $0.isHexDigit || ":.".contains($0) : $0.isLetter || $0.isNumber || "-._".contains($0)
            })
        else { throw Failure(reason: "the host name contains invalid characters") }
        guard url.rangeOfPort == nil || (1...65_535).contains(url.port ?? 0) else {
            throw Failure(reason: "the port must be a number from 1 to 65535")
        }
        return (name, url.port, isLiteral)
    }

    private static func isLoopback(_ host: Substring) -> Bool {
        if host == "::1" || host.lowercased() == "localhost" { return true }
        let parts = host.split(separator: ".", omittingEmptySubsequences: false)
        // Other spellings, such as 08 or -0, make it a host name that DNS resolves.
        return parts.count == 4 && parts[0] == "127" && parts.allSatisfy { UInt8($0)?.description == String($0) }
    }
}
