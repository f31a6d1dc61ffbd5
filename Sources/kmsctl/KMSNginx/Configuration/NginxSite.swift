// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// A `server` block with a certificate.
package struct NginxSite {
    /// The index of its block.
    package let block: Int
    /// The paths of its certificates, and the values of its `ssl_certificate_key` lines.
    package let certificates: [String]
    package let keys: [String]
    /// Host names that select it.
    package let names: [AlternativeName]
    /// Its `server_name` values as they are written.
    package let patterns: [String]
    /// False for a block that only inherits its certificate, and serves plain HTTP.
    package fileprivate(set) var acceptsTLS: Bool = true
    /// Whether it serves clients although no handshake of kmsctl can succeed: by STARTTLS, or behind `deny all`.
    fileprivate(set) var refusesLocalHandshakes: Bool = false
    fileprivate var listeners: [Listener] = []
    /// The addresses with one of its ports on which only other blocks listen, although it means to serve all addresses.
    fileprivate var missedListeners: [(address: String, listener: Listener)] = []

    fileprivate struct Listener {
        let address: String
        let isDefault: Bool
        let usesProxyProtocol: Bool
        /// The block's names, except those that an earlier block has at this address.
        let names: [AlternativeName]
    }

    /// Returns nil if no handshake from this machine can select the block, as with QUIC alone or STARTTLS.
    package func probe(for chain: CertificateChain) -> TLSProbe? {
        listeners.lazy.compactMap { Self.probe(at: $0, for: chain) }.first
    }

    /// One listener for each of its certified names at each of its addresses that this machine has.
    package func listeners(for chain: CertificateChain) -> [SiteListener] {
        let uncertified = Set(names.notCovered(by: chain.names))
        let certified = names.filter { !uncertified.contains($0) }
        return listeners.flatMap { listener -> [SiteListener] in
            guard let address = SocketAddress(listener.address), address.isLocal else { return [] }
            guard !certified.isEmpty else {
                return Self.probe(at: listener, for: chain).map { [SiteListener($0)] } ?? []
            }
            let own = Set(listener.names)
            return certified.map { name in
                var probe = TLSProbe(address, serverName: name.text)
                probe.usesProxyProtocol = listener.usesProxyProtocol
                return SiteListener(probe, isExclusive: own.contains(name))
            }
        }
    }

    /// The probes with its name for the addresses that it misses, each with the address of the `listen` line.
    package func probesOfOtherBlocks(for chain: CertificateChain) -> [(address: String, probe: TLSProbe)] {
        missedListeners.compactMap { address, listener in Self.probe(at: listener, for: chain).map { (address, $0) } }
    }

    private static func probe(at listener: Listener, for chain: CertificateChain) -> TLSProbe? {
        guard listener.isDefault || !listener.names.isEmpty, let address = SocketAddress(listener.address),
            address.isLocal
        else { return nil }
        let covered = chain.names
        let name = listener.names.first { [$0].notCovered(by: covered).isEmpty }
        var probe = TLSProbe(address, serverName: (name ?? (listener.isDefault ? nil : listener.names.first))?.text)
        probe.usesProxyProtocol = listener.usesProxyProtocol
        return probe
    }
}

extension NginxConfiguration {
    package var sites: [NginxSite] {
        let httpServers = Set(servers(in: ["http"]))
        func isOn(_ name: String, in block: Block) -> Bool { values(of: name, in: block).first?.lowercased() == "on" }
        func listens(_ index: Int) -> [(address: String, words: [String])] {
            let lines = blocks[index].directives["listen"] ?? (httpServers.contains(index) ? [["80"]] : [])
            // Before NGINX 1.25.1, `ssl on` can replace the parameter.
            return lines.filter { !$0.isEmpty && !$0.contains("quic") && !$0.contains("udp") }
                .map { (Self.address(ofListen: $0[0]), isOn("ssl", in: blocks[index]) ? $0 + ["ssl"] : $0) }
        }
        func names(_ block: Block) -> [AlternativeName] {
            (block.directives["server_name"] ?? []).joined().compactMap(HostName.example).map(AlternativeName.dns)
        }
        // NGINX gives a duplicate name to the first block with that address.
        var owners: [String: [AlternativeName: Int]] = [:]
        // The parameters of `listen` apply to all blocks with that address.
        var parameters: [String: Set<String>] = [:]
        var defaults: [String: Int] = [:]
        for (index, block) in blocks.enumerated() {
            for (address, words) in listens(index) {
                parameters[address, default: []].formUnion(words)
                for name in names(block) where owners[address]?[name] == nil {
                    owners[address, default: [:]][name] = index
                }
                if defaults[address] == nil || words.contains("default_server") || words.contains("default") {
                    defaults[address] = index
                }
            }
        }
        let tlsAddresses = Set(parameters.filter { $0.value.contains("ssl") }.keys)
        let visited = tlsAddresses.filter {
            !$0.hasPrefix("127.0.0.1:") && !$0.hasPrefix("[::1]:") && !$0.hasPrefix("localhost:")
        }
        let visitedAddresses = Dictionary(grouping: visited.sorted(), by: Self.port)
        func listener(at address: String, isDefault: Bool, names: [AlternativeName]) -> NginxSite.Listener? {
            Self.localAddress(for: address) { parameters[$0] != nil }.map { target in
                NginxSite.Listener(
                    address: target, isDefault: isDefault,
                    usesProxyProtocol: parameters[address]?.contains("proxy_protocol") == true, names: names)
            }
        }
        return blocks.enumerated().compactMap { index, block in
            let isServer = block.directives["listen"] != nil || httpServers.contains(index)
            guard isServer, !isOn("ssl_reject_handshake", in: block) else { return nil }
            var site = NginxSite(
                block: index,
                certificates: values(of: "ssl_certificate", in: block).map(resolve),
                keys: values(of: "ssl_certificate_key", in: block),
                names: names(block), patterns: Array((block.directives["server_name"] ?? []).joined()))
            if httpServers.contains(index), block.directives["listen"]?.joined().contains("quic") != true {
                site.acceptsTLS = listens(index).contains { parameters[$0.address]?.contains("ssl") == true }
            }
            // In `stream`, `deny` applies before the handshake.
            let allowsLoopback = values(of: "allow", in: block).contains {
                $0 == "all" || $0 == "127.0.0.1" || $0.hasPrefix("127.0.0.0/")
            }
            let isClosed =
                !httpServers.contains(index) && values(of: "deny", in: block).contains("all") && !allowsLoopback
            site.refusesLocalHandshakes =
                isClosed || values(of: "starttls", in: block).contains { $0.lowercased() != "off" }
            let addresses = isClosed ? [] : listens(index).map(\.address).filter(tlsAddresses.contains)
            site.listeners = addresses.compactMap { address in
                listener(
                    at: address, isDefault: defaults[address] == index,
                    names: site.names.filter { owners[address]?[$0] == index })
            }
            let wildcardPorts = addresses.filter(Self.isWildcard).compactMap(Self.port).unique
            for address in wildcardPorts.flatMap({ visitedAddresses[$0] ?? [] }) where !addresses.contains(address) {
                // Another block can serve the name there.
                let names = site.names.filter { owners[address]?[$0] == nil }
                if let listener = listener(at: address, isDefault: false, names: names) {
                    site.missedListeners.append((address, listener))
                }
            }
            return site.certificates.isEmpty ? nil : site
        }
    }

    package static func port(of address: String) -> UInt16? { UInt16(address.split(separator: ":").last ?? "") }

    private static func isWildcard(_ address: String) -> Bool { address.hasPrefix("*:") || address.hasPrefix("[::]:") }

    /// Where a client on this machine reaches a listener. A wildcard gets only the addresses that no other block names.
    package static func localAddress(for address: String, isNamed: (String) -> Bool) -> String? {
        guard isWildcard(address), let port = port(of: address) else { return address }
        let hosts = address.hasPrefix("*") ? ["127.0.0.1", "127.0.0.254"] : ["[::1]"]
        return hosts.map { "\($0):\(port)" }.first { !isNamed($0) }
    }

    /// The address of a `listen` directive, with a host and a port.
    package static func address(ofListen word: String) -> String {
        if UInt16(word) != nil { return "*:" + word }
        let address = word.hasSuffix("]") || !word.contains(":") ? word + ":80" : word
        return address.hasPrefix("0.0.0.0:") ? "*" + address.dropFirst("0.0.0.0".count) : address
    }
}
