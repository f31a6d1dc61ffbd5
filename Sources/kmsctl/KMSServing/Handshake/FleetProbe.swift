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
        let isBareIPv6 = text.contains(":") && AlternativeName(address: text) != nil
        guard let target = try? HostAndPort(isBareIPv6 ? "[\(text)]" : text, defaultPort: 443), target.port > 0
        else { return nil }
        let isHostName = HostName.parse(target.host) != nil && !text.hasPrefix("[") && target.host != "unix"
        guard isHostName || AlternativeName(address: target.host) != nil else { return nil }
        address = target.description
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
