// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx

extension LocalNginx {
    /// Makes one handshake for each certificate with a key in the KMS, and returns their targets.
    package func checkSigning(sites names: [String]) throws -> [String] {
        var (seen, passed): (Set<String>, [String]) = ([], [])
        let sites = try configuration.sites.filter { $0.keys.contains(where: isInKMS) }.selected(
            by: names, what: "site with a key in the KMS"
        ) { $0.names.map(\.text) }
        var chains: [String: CertificateChain] = [:]
        for site in sites {
            for path in site.certificates where !path.contains("$") {
                let chain = try chains[path] ?? CertificateChain(file: path)
                chains[path] = chain
                // A block without a domain name, as with `localhost`, can have any certificate.
                let domains = site.names.filter { $0.text.contains(".") }
                if let first = domains.first, domains.allSatisfy({ ![$0].notCovered(by: chain.names).isEmpty }) {
                    throw CommandFailure(
                        .data, "\(path) is not a certificate for \(first.text)",
                        remedy: "Correct ssl_certificate or server_name in that server block.")
                }
                guard let probe = site.probe(for: chain), seen.insert(path).inserted else { continue }
                do {
                    _ = try probe.certificates(like: chain.leaf)
                } catch {
                    throw CommandFailure(
                        .unreachable, "the handshake with \(probe.text) failed: \(error.reason)",
                        remedy: error.isConnected ? "See NGINX's error log, or run `kmsctl doctor`." : "Start NGINX.")
                }
                passed.append(probe.text)
            }
        }
        guard !passed.isEmpty else {
            throw CommandFailure(
                .input, "\(path) has no site with a key in the KMS that a local handshake can select",
                remedy: "Check --nginx-conf. A site needs `listen … ssl`, and a certificate path without variables.")
        }
        return passed
    }

    private func isInKMS(_ key: String) -> Bool {
        switch try? KeyFileKind(path: configuration.resolve(key)) {
        case .privateKey?, .encrypted?: false
        default: true
        }
    }
}
