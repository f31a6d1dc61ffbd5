// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Glibc
import KMSAdmin
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// Finds each address and name at which a program serves a site. It asks the program, and not its configuration.
final class ListenerSearch {
    typealias Handshake = (TLSProbe, Certificate) throws -> [Certificate]

    /// Further names are not watched.
    static var maxNames: Int { 100 }

    private let handshake: Handshake
    /// The addresses without TLS. A silent one costs ten seconds.
    private var plain: Set<String> = []

    init(_ handshake: @escaping Handshake) { self.handshake = handshake }

    /// Returns the service with the listeners that it lacks.
    ///
    /// - Parameters:
    ///   - keys: the public keys of the site's earlier certificates.
    ///   - again: whether to search the addresses too that had no site before.
    func completing(
        _ service: Service, for chain: CertificateChain, keys: [[UInt8]], among sockets: [Listener], again: Bool
    ) -> Service {
        var service = service
        let keys = Set(keys + [chain.publicKeyInfo])
        func hasSite(_ sent: [Certificate]) -> Bool {
            guard let leaf = sent.first, let other = try? CertificateChain(leaf, candidates: []) else { return false }
            return keys.contains(other.publicKeyInfo) && other.names.overlap(chain.names)
        }
        let examples = chain.names.compactMap { HostName.example(of: $0.text) }.prefix(Self.maxNames)
        let names = ([service.probe?.serverName] + examples.map(Optional.some) + [nil]).unique
        var listeners = service.listeners
        var searched = again ? [] : service.searched ?? []
        let hasNewNames = service.searchedCertificate != chain.fingerprint
        let present = service.addresses(among: sockets)
        for address in (service.addresses + present).unique where service.excepted?.contains(address) != true {
            let known = listeners.first { $0.probe.address.text == address }?.probe
            guard !searched.contains(address) || (known != nil && hasNewNames) else { continue }
            guard let way = known ?? way(to: address, of: service, chain) else {
                if plain.contains(address) { searched.append(address) }
                continue
            }
            var isComplete = true
            for probe in names.map(way.renamed) where !listeners.contains(where: { $0.probe == probe }) {
                do {
                    if hasSite(try handshake(probe, chain.leaf)) { listeners.append(ServiceListener(probe)) }
                } catch let failure as TLSProbe.Failure where failure.isUnresponsive {
                    isComplete = false
                    break
                } catch {}
            }
            if isComplete { searched.append(address) }
        }
        service.watched = listeners
        service.searched = Set(searched).intersection(present + service.addresses).sorted()
        service.searchedCertificate = chain.fingerprint
        return service
    }

    /// How a handshake begins at this address; nil if none succeeds.
    private func way(to text: String, of service: Service, _ chain: CertificateChain) -> TLSProbe? {
        guard !plain.contains(text), let address = SocketAddress(text) else { return nil }
        let protocols = [service.probe?.startTLS].compactMap(\.self) + (service.known?.startTLS ?? StartTLS.allCases)
        for probe in TLSProbe(address, serverName: service.probe?.serverName).variants(with: protocols) {
            do {
                _ = try handshake(probe, chain.leaf)
                return probe
            } catch let failure as TLSProbe.Failure {
                // It speaks TLS, and may have the site under another name.
                if failure.reason.contains("alert") || failure.reason.contains("unrecognized name") { return probe }
                if !failure.isConnected { return nil }
                if failure.isUnresponsive { break }
            } catch {}
        }
        plain.insert(text)
        return nil
    }
}

extension Service {
    /// The sockets of the program's processes, in all its instances.
    func sockets(among all: [Listener]) -> [Listener] {
        let ids = Set(listeners.flatMap { all.at($0.probe.address) }.flatMap(\.processIDs))
        return all.filter { socket in
            guard socket.processIDs.isDisjoint(with: ids) else { return true }
            guard let unit else { return false }
            return socket.units.contains { $0 == unit || $0.hasPrefix(unit + "@") }
                || socket.processes.contains { known?.aliases.contains($0.name) == true }
        }
    }

    fileprivate func addresses(among all: [Listener]) -> [String] { sockets(among: all).flatMap(all.addresses).unique }
}

extension [Listener] {
    /// The sockets that accept a connection to this address.
    func at(_ address: SocketAddress) -> [Listener] {
        let onPort = filter { $0.port == address.port }
        let exact = onPort.filter { $0.address == address.text }
        return exact.isEmpty ? onPort.filter { ["127.0.0.1", "[::1]"].contains($0.host) } : exact
    }

    /// A socket for all IPv6 addresses usually takes IPv4 too, which no setting turns off.
    func addresses(of socket: Listener) -> [String] {
        let other = "127.0.0.1:\(socket.port)"
        guard socket.host == "[::1]", !contains(where: { $0.address == other }) else { return [socket.address] }
        return [other, socket.address]
    }
}

extension TLSProbe {
    /// The ways in which a port can begin its handshake, the likeliest first.
    func variants(with protocols: [StartTLS]) -> [TLSProbe] {
        func upgraded(_ startTLS: StartTLS) -> TLSProbe {
            var probe = self
            probe.startTLS = startTLS
            return probe
        }
        var proxied = self
        proxied.usesProxyProtocol = true
        let usual: [UInt16?: StartTLS] = [
            25: .smtp, 587: .smtp, 143: .imap, 110: .pop3, 4_190: .sieve, 5_432: .postgres,
        ]
        // A port that begins with TLS would never send a greeting.
        let first = protocols.filter { $0 == usual[address.port] }.map(upgraded)
        // Only PostgreSQL's dialog begins with the client, so the others wait in vain at any other port.
        let others = protocols.filter { $0 == .postgres } + protocols
        return (first + [self, proxied] + others.map(upgraded)).unique
    }
}
