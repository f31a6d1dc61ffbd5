// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSites
import KMSSupport
import OpenSSLCrypto

/// The uses of a certificate that a renewal can break while `nginx -t` still passes.
extension Diagnosis {
    /// Whether the client certificates of upstream connections allow that use.
    mutating func upstreamCertificates(_ setup: NginxSetup, _ context: LibraryContext) {
        let nginx: NginxConfiguration = setup.configuration
        for directive in NginxConfiguration.upstreamKeyDirectives.map({ String($0.dropLast("_key".count)) }) {
            for path in nginx.values(of: directive).map(nginx.resolve).unique {
                guard (try? CertificateChain(file: path).leaf.isForClients(in: context)) == false else { continue }
                let failure: CommandFailure = CommandFailure(
                    .input, "the \(directive) \(path) lacks clientAuth, so upstream servers reject it",
                    remedy:
                        "Use a separate certificate with clientAuth for \(directive), for example from a private CA."
                )
                reportProblem(.nginx, subject: path, failure, isError: setup.isStrict)
            }
        }
    }

    /// Whether each `ssl_stapling_file` is for its block's certificate, and will stay so.
    mutating func staplingFiles(_ setup: NginxSetup) {
        let nginx: NginxConfiguration = setup.configuration
        let blocks: [(site: NginxSite, file: StaplingFile)] = nginx.sites.compactMap { site in
            StaplingFile(of: site, in: nginx).map { (site, $0) }
        }
        guard !blocks.isEmpty else { return }
        let sites: [Site] = (try? Inventory(LocalNginx(nginx, program: setup.program)).sites) ?? []
        let replaced: Set<String> = Set(sites.filter { $0.isManaged && $0.store != nil }.map(\.certificateFile))
        var seen: Set<[String]> = []
        for (site, file) in blocks {
            for path in site.certificates where seen.insert([file.path, path]).inserted {
                if let chain = try? CertificateChain(file: path), file.isFor(chain) == false {
                    let failure: CommandFailure = CommandFailure(
                        .input, "the ssl_stapling_file \(file.path) has no OCSP response for the certificate \(path)",
                        remedy: StaplingFile.remedy)
                    reportProblem(.nginx, subject: file.path, failure, isError: setup.isStrict)
                } else if replaced.contains(path.realPath) {
                    warn(
                        .nginx, slot: nil, subject: file.path,
                        "kmsctl replaces the certificate \(path), but not its ssl_stapling_file \(file.path)",
                        remedy: StaplingFile.remedy)
                }
            }
        }
    }
}
