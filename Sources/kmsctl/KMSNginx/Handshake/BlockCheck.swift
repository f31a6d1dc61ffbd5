// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// Checks a file by handshakes with the `server` blocks that use it, or else by NGINX's new workers.
package struct BlockCheck: ServedCheck {
    private let file: String
    package let chain: CertificateChain
    private let server: WebServer
    private var uses: CertificateUses? { server.uses }
    private var nginx: NginxConfiguration? { uses?.configuration }
    package private(set) var probes: [TLSProbe] = []
    /// The blocks that use the file.
    private var users: [NginxSite] = []
    private var isUsed: Bool = false

    /// A reload applies to all blocks or to none, so a few stand for the rest. Each handshake costs a signature.
    package static var maxProbes: Int { 4 }

    package init(
        file: String, chain: CertificateChain, server: WebServer, maxProbes: Int = maxProbes
    ) {
        (self.file, self.chain, self.server) = (file, chain, server)
        if let uses {
            isUsed = uses.isDynamic || uses.contains(file)
            users = uses.sites(using: file)
            probes = Array(users.compactMap { $0.probe(for: chain) }.prefix(maxProbes))
        }
        if let address = server.address {
            probes = [TLSProbe(address, serverName: chain.names.compactMap { HostName.example(of: $0.text) }.first)]
        }
    }

    package var configured: [Predecessor] {
        guard server.isNginx else { return [] }
        let names = chain.names
        // A block has one certificate for each type of key, and those replace each other at no client.
        let beside = Set(users.flatMap(\.certificates))
        return (uses?.sites ?? []).filter { $0.names.overlap(names) }.flatMap { site in
            site.certificates.filter { !beside.contains($0) }.compactMap {
                try? (CertificateChain(file: $0), site.names)
            }
        }
    }

    package var endangered: [Predecessor] {
        let names = chain.names
        return users.filter { !$0.names.notCovered(by: names).isEmpty }.prefix(Self.maxProbes).compactMap { site in
            guard let probe = site.probe(for: chain),
                case .other(_, let sent) = Served(chain, at: probe, server.control)
            else { return nil }
            return (sent, site.names)
        }
    }

    private var hasWorkers: Bool { isUsed && server.control.isRunning }

    package func now() -> Served {
        guard server.confirms else { return .unknown("--no-confirm is set") }
        for probe in probes {
            switch Served(chain, at: probe, server.control) {
            case .served: continue
            case .handshakeFailed(_, let failure) where !failure.isConnected && server.address == nil && !hasWorkers:
                return server.isNginx ? .nginxStopped : .unknown("NGINX is not running")
            case let finding: return finding
            }
        }
        if server.isNginx, uses?.awaitsReload(file) == true { return .keyNotLoaded }
        guard probes.isEmpty else { return .served }
        guard let nginx, server.isNginx else { return .unknown("specify --connect or --nginx-conf") }
        guard isUsed else { return .unused("no server block uses it") }
        let isStopped = NginxProcess(nginx) == nil && nginx.values(of: "pid").first?.hasPrefix("/") == true
        return isStopped ? .nginxStopped : .unknown("no local handshake selects it, so specify --connect")
    }

    package func after(_ reload: Reload) -> Served {
        guard isUsed, let hasNewWorkers = reload.hasNewWorkers else { return result(by: reload) }
        guard hasNewWorkers else {
            let finding = now()
            if case .other = finding { return finding }
            return server.isNginx ? .notLoaded("NGINX did not reload") : finding
        }
        let finding = result(by: reload, maxAttempts: 3)
        if case .unknown = finding { return .served }
        return finding
    }

    package func failure(_ finding: Served) -> CommandFailure? {
        guard case .unused = finding else {
            return failure(finding, of: file, log: nginx?.values(of: "error_log").first)
        }
        return CommandFailure(
            .input, "no server block in \(nginx?.paths.first ?? "") uses \(file)",
            remedy: "Set ssl_certificate and ssl_certificate_key to that file, and run the agent again.")
    }
}

extension Served {
    package static var nginxStopped: Served { .stopped("NGINX is not running") }
    static var keyNotLoaded: Served { .notLoaded("NGINX has not loaded the key reference or URI") }
}
