// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSServing
import OpenSSLCrypto

/// Handshakes with `server` blocks before and after a change.
package struct SiteHandshakes {
    private struct Attempt: Hashable {
        let block: Int
        let certificate: Int
        let isTLS12: Bool
    }

    private let blocks: Set<Int>
    private var failures: Set<Attempt> = []
    private var passed: Set<Attempt> = []

    /// The blocks that have sent each of their certificates.
    package var verified: Set<Int> {
        Set(passed.map(\.block)).subtracting(failures.filter { !$0.isTLS12 }.map(\.block))
    }

    package init(_ nginx: LocalNginx, blocks: Set<Int>) {
        self.blocks = blocks
        try? run(nginx, required: [])
    }

    /// Repeats them with the changed configuration, and fails at the first that no longer works.
    package mutating func verify(_ nginx: LocalNginx) throws { try run(nginx.reread(), required: passed) }

    /// The blocks in which a client can select RSA key exchange, while they still have their key files.
    package static func acceptingRSAKeyExchange(_ nginx: LocalNginx, blocks: Set<Int>) -> Set<Int> {
        let found = sites(of: nginx, blocks).filter { _, site in
            site.certificates.contains { path in
                guard let chain = try? CertificateChain(file: path), chain.isRSA, var probe = site.probe(for: chain)
                else { return false }
                probe.isLimitedToTLS12 = true
                probe.ciphers = "kRSA"
                return Served(chain, at: probe, nginx.control).cause == nil
            }
        }
        return Set(found.map(\.block))
    }

    private static func sites(of nginx: LocalNginx, _ blocks: Set<Int>) -> [(block: Int, site: NginxSite)] {
        let servers = nginx.configuration.serverOrdinals
        return nginx.configuration.sites.compactMap { site in
            servers[site.block].flatMap { blocks.contains($0) ? ($0, site) : nil }
        }
    }

    private mutating func run(_ nginx: LocalNginx, required: Set<Attempt>) throws {
        passed = []
        failures = []
        try Progress.each(Self.sites(of: nginx, blocks), "testing handshakes") { block, site in
            for (position, path) in site.certificates.enumerated() {
                guard let chain = try? CertificateChain(file: path), var probe = site.probe(for: chain) else {
                    continue
                }
                // TLS 1.2 can select RSA key exchange, which fails with a key in the KMS.
                for isTLS12 in chain.isRSA ? [false, true] : [false] {
                    probe.isLimitedToTLS12 = isTLS12
                    let attempt = Attempt(block: block, certificate: position, isTLS12: isTLS12)
                    guard let cause = Served(chain, at: probe, nginx.control).cause else {
                        passed.insert(attempt)
                        continue
                    }
                    failures.insert(attempt)
                    guard required.contains(attempt) else { continue }
                    throw CommandFailure(
                        .unreachable, "after the change, \(cause)",
                        remedy: isTLS12
                            ? "Add :!kRSA to its ssl_ciphers."
                            : "See NGINX's error log. Its workers must be able to reach the KMS.")
                }
            }
        }
    }
}

extension NginxConfiguration {
    /// The position of each block among the `server` blocks. Unlike a block's index, it survives kmsctl's edits.
    package var serverOrdinals: [Int: Int] { Dictionary(zip(servers(), 0...)) { first, _ in first } }
}
