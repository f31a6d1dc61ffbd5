// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import OpenSSLCrypto

/// Finds out by handshakes what a server would report about its sites.
package struct FleetProbe {
    package typealias Target = (serverName: String?, stored: CertificateChain?)

    /// `HOST:PORT`.
    package let address: String

    /// Reads `HOST[:PORT]`, with an IPv6 address in brackets if a port follows.
    package init?(_ text: String) {
        let isBracketed: Bool = text.hasPrefix("[")
        let isBareIPv6: Bool = text.contains(":") && AlternativeName(address: text) != nil
        let end: String.Index? =
            isBracketed ? text.firstIndex(of: "]").map(text.index(after:)) : text.firstIndex(of: ":")
        let host: String = isBareIPv6 ? "[\(text)]" : String(text[..<(end ?? text.endIndex)])
        let suffix: String = isBareIPv6 ? "" : String(text.dropFirst(host.count))
        let isIPv6: Bool = host.hasPrefix("[") && host.hasSuffix("]")
        let name: String = isIPv6 ? String(host.dropFirst().dropLast()) : host
        guard AlternativeName(address: name) != nil || (!isIPv6 && HostName.parse(name) != nil), name != "unix",
            let port = suffix.isEmpty ? 443 : suffix.hasPrefix(":") ? UInt16(suffix.dropFirst()) : nil, port > 0
        else { return nil }
        address = "\(host):\(port)"
    }

    /// The chain that the server sends for each target. It stops at a server that does not respond.
    package func chains(for targets: [Target]) throws(TLSProbe.Failure) -> [Result<CertificateChain, TLSProbe.Failure>]
    {
        guard let socket = SocketAddress(address) else {
            throw TLSProbe.Failure(reason: "its name cannot be resolved", isConnected: false)
        }
        var results: [Result<CertificateChain, TLSProbe.Failure>] = []
        for target in targets {
            do throws(TLSProbe.Failure) {
                let probe: TLSProbe = TLSProbe(socket, serverName: target.serverName)
                let sent: [Certificate] = try probe.certificates(like: target.stored?.leaf)
                guard let chain = try? CertificateChain(sent[0], candidates: sent) else {
                    throw TLSProbe.Failure(reason: "the server's chain cannot be read")
                }
                results.append(.success(chain))
            } catch {
                guard !error.isUnresponsive else { throw error }
                results.append(.failure(error))
            }
        }
        return results
    }
}
