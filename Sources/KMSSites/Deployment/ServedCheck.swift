// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// Finds out whether clients get the chain in a file: by handshakes, or else by NGINX's new workers.
struct ServedCheck {
    enum Finding {
        case served
        /// Nothing can show what is served. The text says why.
        case unknown(String)
        case other(TLSProbe, CertificateChain)
        case handshakeFailed(TLSProbe, reason: String)
        case reloadRejected, stopped, unused
    }

    private let file: String
    let chain: CertificateChain
    private let server: WebServer
    private let uses: CertificateUses?
    private var nginx: NginxConfiguration? { uses?.configuration }
    private var probes: [TLSProbe] = []
    /// The blocks that use the file.
    private var users: [NginxSite] = []
    private var isUsed: Bool = false

    /// A reload applies to all blocks or to none, so a few stand for the rest. Each handshake costs a signature.
    private static var maxProbes: Int { 4 }

    init(file: String, chain: CertificateChain, server: WebServer, uses: CertificateUses?) {
        (self.file, self.chain, self.server, self.uses) = (file, chain, server, uses)
        if let uses {
            isUsed = uses.isDynamic || uses.contains(file)
            users = uses.sites(using: file)
            probes = Array(users.compactMap { $0.probe(for: chain) }.prefix(Self.maxProbes))
        }
        if let address = server.address {
            probes = [TLSProbe(address, serverName: chain.names.compactMap { HostName.example(of: $0.text) }.first)]
        }
    }

    /// The chain of another file that a `server` block has, and that block's names.
    typealias Predecessor = (chain: CertificateChain, names: [AlternativeName])

    /// What is configured for the chain's names.
    var configured: [Predecessor] {
        let names = chain.names
        return (uses?.sites ?? []).filter { $0.names.overlap(names) }.flatMap { site in
            site.certificates.compactMap { try? (CertificateChain(file: $0), site.names) }
        }
    }

    /// What a reload would replace in blocks that use the file, but have a name that the chain lacks.
    var endangered: [Predecessor] {
        let names = chain.names
        return users.filter { !$0.names.notCovered(by: names).isEmpty }.prefix(Self.maxProbes).compactMap { site in
            guard let sent = try? site.probe(for: chain)?.certificates(like: chain.leaf) else { return nil }
            return try? (CertificateChain(sent[0], candidates: sent), site.names)
        }
    }

    private var workers: Set<String> { isUsed ? nginx.flatMap(NginxProcess.init)?.workers ?? [] : [] }

    func now() -> Finding {
        guard server.confirms else { return .unknown("--no-confirm is set") }
        for probe in probes {
            do {
                let sent = try probe.certificates(like: chain.leaf)
                if chain.isSent(as: sent) { continue }
                return .other(probe, (try? CertificateChain(sent[0], candidates: sent)) ?? chain)
            } catch {
                guard !error.isConnected, server.address == nil, workers.isEmpty else {
                    return .handshakeFailed(probe, reason: error.reason)
                }
                return server.isNginx ? .stopped : .unknown("NGINX is not running")
            }
        }
        guard probes.isEmpty else { return .served }
        guard let nginx, server.isNginx else { return .unknown("specify --connect or --nginx-conf") }
        guard isUsed else { return .unused }
        let isStopped = NginxProcess(nginx) == nil && nginx.values(of: "pid").first?.hasPrefix("/") == true
        return isStopped ? .stopped : .unknown("no local handshake selects it, so specify --connect")
    }

    /// Waits until the chain is served.
    func after(_ reload: WebServer.Reload) -> Finding {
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
    func failure(_ finding: Finding) -> CommandFailure? {
        let log = "See the server's error log" + ((nginx?.values(of: "error_log").first).map { " (\($0))" } ?? "")
        let (cause, remedy): (String, String)
        switch finding {
        case .served, .unknown: return nil
        case .unused:
            return CommandFailure(
                .input, "no server block in \(nginx?.paths.first ?? "") uses \(file)",
                remedy: "Set ssl_certificate and ssl_certificate_key to that file, and run the agent again.")
        case .stopped: (cause, remedy) = ("NGINX is not running", "Start it")
        case .reloadRejected: (cause, remedy) = ("NGINX did not reload", log)
        case .other(let probe, let sent):
            (cause, remedy) = (
                "\(probe.text) still serves another chain (\(sent.summary))",
                log + " for a rejected reload or a conflicting server name"
            )
        case .handshakeFailed(let probe, let reason):
            (cause, remedy) = (
                "the handshake with \(probe.text) failed: \(reason)",
                log + ", or specify another address with --connect"
            )
        }
        return CommandFailure(
            .unreachable, "\(file) is not served: \(cause)", remedy: remedy + ". The next run tries again.")
    }
}
