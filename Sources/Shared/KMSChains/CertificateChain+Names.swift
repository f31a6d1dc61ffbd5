// SPDX-License-Identifier: Apache-2.0
import Glibc
import OpenSSLCrypto

extension CertificateChain {
    /// The leaf's DNS names and IP addresses. Without any, many clients accept a common name that is a host name.
    package var names: [AlternativeName] { alternativeNames.isEmpty ? commonNames : alternativeNames }

    package var alternativeNames: [AlternativeName] {
        ((try? leaf.alternativeNames(in: context)) ?? []).compactMap { name in
            switch name {
            case .dns(let host): .dns(host.lowercased())
            case .address: name
            case .uri, .other: nil
            }
        }
    }

    private var commonNames: [AlternativeName] {
        (NameAttribute.all(of: leaf.subject) ?? []).filter { $0 == .commonName($0.value) }.map(\.value)
            .filter {
                $0.contains(".") && $0.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "*.-_".contains($0)) }
            }
            .map { AlternativeName(address: $0) ?? .dns($0.lowercased()) }
    }
}

extension AlternativeName {
    /// Returns nil if the text is not an IP address.
    package init?(address text: String) {
        var bytes = [UInt8](repeating: 0, count: text.contains(":") ? 16 : 4)
        guard inet_pton(bytes.count == 4 ? AF_INET : AF_INET6, text, &bytes) == 1 else { return nil }
        self = .address(bytes)
    }

    /// The inverse of `text`, for a DNS name or an IP address.
    package init(text: String) { self = AlternativeName(address: text) ?? .dns(text) }

    package var text: String {
        switch self {
        case .dns(let text), .uri(let text): return text
        case .address(let bytes) where bytes.count == 4 || bytes.count == 16:
            var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
            inet_ntop(bytes.count == 4 ? AF_INET : AF_INET6, bytes, &text, socklen_t(INET6_ADDRSTRLEN))
            return String(decoding: text.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
        case .address, .other: return "an invalid name"
        }
    }
}

extension [AlternativeName] {
    /// The names that `others` include neither literally nor by a wildcard.
    package func notCovered(by others: [AlternativeName]) -> [AlternativeName] {
        let others = Set(others)
        return filter { name in
            guard !others.contains(name) else { return false }
            guard case .dns(let host) = name else { return true }
            return !others.contains(.dns("*" + host.drop { $0 != "." }))
        }
    }

    package func overlap(_ others: [AlternativeName]) -> Bool {
        notCovered(by: others).count < count || others.notCovered(by: self).count < others.count
    }

    /// The first few names, for a message.
    package var text: String {
        prefix(5).map(\.text).joined(separator: ", ") + (count > 5 ? " and \(count - 5) more" : "")
    }
}
