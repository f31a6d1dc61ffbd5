// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import Glibc
import KMSAdmin
import KMSChains
import KMSFleet
import KMSServing
import KMSTransport
import OpenSSLCrypto

/// Asks the running NGINX for a challenge, as the CA would.
final class ChallengeTest {
    private let nginx: LocalNginx
    private let challenge: HTTPChallenge
    /// The names that one block gets at one address share a request.
    private var results: [HTTPChallenge.Route: CommandFailure?] = [:]
    private lazy var answeredNames: Set<String> = Set(challenge.names.all(exceptOf: []))
    private lazy var isRunning: Bool = nginx.isRunning
    private lazy var blocks: [NginxSite] = nginx.configuration.sites
    private let token: String = "kmsctl-" + UUID().uuidString

    private var path: String { "/.well-known/acme-challenge/" + token }
    private var control: any ServerControl { nginx.control }

    init(_ nginx: LocalNginx, _ challenge: HTTPChallenge) {
        self.nginx = nginx
        self.challenge = challenge
    }

    /// Why the renewer's challenge would fail. A name that sync has yet to see is not tested.
    ///
    /// - Parameter asksNginx: false to look only at the configuration.
    func gap(for hosts: [String], of renewer: RenewerRecord, asksNginx: Bool = true) -> CommandFailure? {
        if let gap = challenge.gap(for: hosts, of: renewer) { return gap }
        guard asksNginx else { return nil }
        return gap(for: hosts.filter(answeredNames.contains), port: renewer.httpPort) { route, host in
            test(host, at: route.address, expecting: "\(token).\(renewer.thumbprint)")
        }
    }

    /// Why a challenge of this server's own renewal would fail. The test's file lies in the webroot for a moment.
    func gap(forOwn hosts: [String], port: UInt16) -> CommandFailure? {
        guard let file = challenge.installed.webroot.map({ $0 + path }) else { return nil }
        return gap(for: hosts.filter { HostName.parse($0) == $0 }, port: port) { route, host in
            // This can run for each site, so the file is neither flushed nor searched for a key before its removal.
            guard (try? PrivateFile.replace(file, with: Array(token.utf8), mode: 0o644, flushes: false)) != nil
            else { return nil }
            defer { unlink(file) }
            return test(host, at: route.address, expecting: token)
        }
    }

    private func gap(for hosts: [String], port: UInt16, test: (HTTPChallenge.Route, String) -> CommandFailure?)
        -> CommandFailure?
    {
        guard isRunning else { return nil }
        for host in hosts {
            for route in challenge.routes(of: host, port: port) {
                let result = results[route] ?? test(route, host)
                results[route] = .some(result)
                if let result { return result }
            }
        }
        return nil
    }

    private func test(_ host: String, at address: String, expecting body: String) -> CommandFailure? {
        var response = control.response(to: HTTPProbe(address: address, host: host, path: path))
        if case .redirect(let url) = response, let next = probe(following: url) {
            response = control.response(to: next)
        }
        let cause: String
        switch response {
        case .unknown, .body(body): return nil
        case .body: cause = "other content"
        case .redirect: cause = "a redirect"
        case .status(let status): cause = "status \(status)"
        case .refused:
            return CommandFailure(
                .input, "NGINX accepts no connection at \(address), so it cannot answer the CA's challenges",
                remedy: "Reload NGINX, and see its error log.")
        }
        return CommandFailure(
            .input, "NGINX responds to the CA's challenge for \(host) at \(address) with \(cause)",
            remedy:
                "Make `\(challenge.directive)` the first line of the server block, before any `return`, and reload NGINX."
        )
    }

    /// The CA follows a redirect to HTTPS. Returns nil unless a block of this NGINX has that name and a certificate.
    private func probe(following text: String) -> HTTPProbe? {
        guard let url = try? EndpointURL(text), url.path == path,
            let block = blocks.first(where: { $0.acceptsTLS && $0.names.contains(.dns(url.host)) }),
            let chain = block.certificates.first.flatMap({ try? CertificateChain(file: $0) }),
            let address = block.probe(for: chain)?.address.text
        else { return nil }
        var probe = HTTPProbe(address: address, host: url.host, path: path)
        probe.chain = chain
        return probe
    }
}
