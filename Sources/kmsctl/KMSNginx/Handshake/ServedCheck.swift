// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// Finds out whether clients get the chain in a file: by handshakes, or else by NGINX's new workers.
package struct ServedCheck {
    private let file: String
    package let chain: CertificateChain
    private let server: WebServer
    private let uses: CertificateUses?
    private var nginx: NginxConfiguration? { uses?.configuration }
    package private(set) var probes: [TLSProbe] = []
    /// The blocks that use the file.
    private var users: [NginxSite] = []
    private var isUsed: Bool = false

    /// A reload applies to all blocks or to none, so a few stand for the rest. Each handshake costs a signature.
    package static var maxProbes: Int { 4 }

    package init(
        file: String, chain: CertificateChain, server: WebServer, uses: CertificateUses?, maxProbes: Int = maxProbes
    ) {
        (self.file, self.chain, self.server, self.uses) = (file, chain, server, uses)
        if let uses {
            isUsed = uses.isDynamic || uses.contains(file)
            users = uses.sites(using: file)
            probes = Array(users.compactMap { $0.probe(for: chain) }.prefix(maxProbes))
        }
        if let probe = server.probe {
            probes = [probe]
        } else if let address = server.address {
            probes = [TLSProbe(address, serverName: chain.names.compactMap { HostName.example(of: $0.text) }.first)]
        }
    }

    /// The chain of another file that a `server` block has, and that block's names.
    package typealias Predecessor = (chain: CertificateChain, names: [AlternativeName])

    /// What is configured for the chain's names.
    package var configured: [Predecessor] {
        let names = chain.names
        return (uses?.sites ?? []).filter { $0.names.overlap(names) }.flatMap { site in
            site.certificates.compactMap { try? (CertificateChain(file: $0), site.names) }
        }
    }

    /// What a reload would replace in blocks that use the file, but have a name that the chain lacks.
    package var endangered: [Predecessor] {
        let names = chain.names
        return users.filter { !$0.names.notCovered(by: names).isEmpty }.prefix(Self.maxProbes).compactMap { site in
            guard let probe = site.probe(for: chain),
                case .other(_, let sent) = Served(chain, at: probe, server.control)
            else { return nil }
            return (sent, site.names)
        }
    }

    private var hasWorkers: Bool { isUsed && nginx.map(server.control.isRunning) == true }

    package func now() -> Served {
        guard server.confirms else { return .unknown("--no-confirm is set") }
        for probe in probes {
            switch Served(chain, at: probe, server.control) {
            case .served: continue
            case .handshakeFailed(_, let failure) where !failure.isConnected && server.address == nil && !hasWorkers:
                return server.isNginx ? .stopped : .unknown("NGINX is not running")
            case let finding: return finding
            }
        }
        if server.isNginx, uses?.awaitsReload(file) == true { return .notLoaded }
        guard probes.isEmpty else { return .served }
        guard let nginx, server.isNginx else { return .unknown("specify --connect or --nginx-conf") }
        guard isUsed else { return .unused }
        let isStopped = NginxProcess(nginx) == nil && nginx.values(of: "pid").first?.hasPrefix("/") == true
        return isStopped ? .stopped : .unknown("no local handshake selects it, so specify --connect")
    }

    /// Waits until the chain is served.
    package func after(_ reload: Reload) -> Served {
        let (deadline, hasNewWorkers) = (reload.deadline, isUsed && reload.hasNewWorkers == true)
        if isUsed, reload.hasNewWorkers == false {
            let finding = now()
            if case .other = finding { return finding }
            return server.isNginx ? .reloadRejected : finding
        }
        var attempts = 0
        while true {
            let finding = now()
            attempts += 1
            switch finding {
            case .unknown where hasNewWorkers: return .served
            case .other, .handshakeFailed: if deadline.isOver || (hasNewWorkers && attempts == 3) { return finding }
            default: return finding
            }
            Gate.pause(milliseconds: 300)
        }
    }

    /// Returns nil unless the finding shows that the chain is not served.
    package func failure(_ finding: Served) -> CommandFailure? {
        guard let cause = finding.cause else { return nil }
        let log = "See the server's error log" + ((nginx?.values(of: "error_log").first).map { " (\($0))" } ?? "")
        let remedy: String
        switch finding {
        case .unused:
            return CommandFailure(
                .input, "no server block in \(nginx?.paths.first ?? "") uses \(file)",
                remedy: "Set ssl_certificate and ssl_certificate_key to that file, and run the agent again.")
        case .stopped: remedy = "Start it"
        case .other: remedy = log + " for a rejected reload or a conflicting server name"
        case .handshakeFailed: remedy = log + ", and run `kmsctl doctor`, which tests the permission to sign"
        default: remedy = log
        }
        return CommandFailure(
            .unreachable, "\(file) is not served: \(cause)", remedy: remedy + ". The next run tries again.")
    }
}
