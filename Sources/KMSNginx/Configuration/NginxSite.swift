// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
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
    /// False for a block that only inherits its certificate, and serves plain HTTP.
    package fileprivate(set) var acceptsTLS: Bool = true
    fileprivate var listeners: [Listener] = []

    fileprivate struct Listener {
        let address: String
        let isDefault: Bool
        let usesProxyProtocol: Bool
        /// The block's names, except those that an earlier block has at this address.
        let names: [AlternativeName]
    }

    /// Returns nil if no handshake from this machine can select the block, as with QUIC alone or STARTTLS.
    package func probe(for chain: CertificateChain) -> TLSProbe? {
        let covered = chain.names
        for listener in listeners where listener.isDefault || !listener.names.isEmpty {
            guard let address = SocketAddress(listener.address), address.isLocal else { continue }
            let name = listener.names.first { [$0].notCovered(by: covered).isEmpty }
            var probe = TLSProbe(address, serverName: (name ?? (listener.isDefault ? nil : listener.names.first))?.text)
            probe.usesProxyProtocol = listener.usesProxyProtocol
            return probe
        }
        return nil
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
        return blocks.enumerated().compactMap { index, block in
            let isServer = block.directives["listen"] != nil || httpServers.contains(index)
            guard isServer, !isOn("ssl_reject_handshake", in: block) else { return nil }
            var site = NginxSite(
                block: index,
                certificates: values(of: "ssl_certificate", in: block).map(resolve),
                keys: values(of: "ssl_certificate_key", in: block),
                names: names(block))
            if httpServers.contains(index), block.directives["listen"]?.joined().contains("quic") != true {
                site.acceptsTLS = listens(index).contains { parameters[$0.address]?.contains("ssl") == true }
            }
            for (address, _) in listens(index) where parameters[address]?.contains("ssl") == true {
                // A wildcard gets only the addresses that no other block names.
                let port = String(address.split(separator: ":").last ?? "")
                let hosts = ["*:" + port: ["127.0.0.1:", "127.0.0.254:"], "[::]:" + port: ["[::1]:"]][address]
                guard
                    let target = hosts == nil
                        ? address : hosts?.map({ $0 + port }).first(where: { parameters[$0] == nil })
                else { continue }
                site.listeners.append(
                    NginxSite.Listener(
                        address: target, isDefault: defaults[address] == index,
                        usesProxyProtocol: parameters[address]?.contains("proxy_protocol") == true,
                        names: site.names.filter { owners[address]?[$0] == index }))
            }
            return site.certificates.isEmpty ? nil : site
        }
    }

    /// The address of a `listen` directive, with a host and a port.
    package static func address(ofListen word: String) -> String {
        if UInt16(word) != nil { return "*:" + word }
        let address = word.hasSuffix("]") || !word.contains(":") ? word + ":80" : word
        return address.hasPrefix("0.0.0.0:") ? "*" + address.dropFirst("0.0.0.0".count) : address
    }
}

extension HostName {
    /// A host name that matches a name or a leading wildcard.
    package static func example(of pattern: String) -> String? {
        pattern == "_"
            ? nil
            : parse(pattern.hasPrefix("*.") ? "kmsctl" + pattern.dropFirst() : String(pattern.trimmingPrefix(".")))
    }
}
