// SPDX-License-Identifier: Apache-2.0

/// `HOST:PORT`, with an IPv6 address in brackets. The host is not checked.
package struct HostAndPort: Sendable, Equatable, CustomStringConvertible {
    package enum Fault: Error { case missingPort, invalidPort, missingBrackets, missingHost }

    /// Without brackets.
    package let host: String
    package let port: UInt16

    package init(_ text: String, defaultPort: UInt16? = nil) throws(Fault) {
        var name = text[...]
        if let colon = text.lastIndex(of: ":"), !text.hasSuffix("]") {
            guard let number = UInt16(text[colon...].dropFirst()) else { throw .invalidPort }
            name = text[..<colon]
            port = number
        } else {
            guard let defaultPort else { throw .missingPort }
            port = defaultPort
        }
        if name.hasPrefix("["), name.hasSuffix("]") {
            name = name.dropFirst().dropLast()
        } else if name.contains(":") {
            throw .missingBrackets
        }
        guard !name.isEmpty, !name.contains(where: \.isWhitespace) else { throw .missingHost }
        host = String(name)
    }

    package var description: String { (host.contains(":") ? "[\(host)]" : host) + ":\(port)" }
}
