// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

extension Diagnosis {
    /// All handshakes together take at most about this long.
    private static var handshakeMilliseconds: Int { 30_000 }

    /// Whether each site's keys match its certificates, and what the running NGINX serves for keys in the KMS.
    mutating func nginxSites(_ setup: NginxSetup) {
        guard let rules = try? CertificateRules() else { return }
        let nginx = setup.configuration
        let kmsKeys = Set(setup.keys.filter { $0.kind.needsKMS }.map(\.value))
        let files = Dictionary(references.map { ($0.path, $0) }) { first, _ in first }
        let (isRunning, deadline) = (NginxProcess(nginx) != nil, Deadline(milliseconds: Self.handshakeMilliseconds))
        var (compared, probed): (Set<[String]>, Set<String>) = ([], [])
        var (served, skipped): ([(probe: TLSProbe, chain: CertificateChain)], Int) = ([], 0)
        for site in nginx.sites {
            let chains = site.certificates.compactMap { try? CertificateChain(file: $0) }
            guard chains.count == site.certificates.count else { continue }
            // `nginx -t` accepts a key of another type than its certificate.
            for key in site.keys where compared.insert([key] + site.certificates).inserted {
                let path = nginx.resolve(key)
                guard let name = mismatch(key, path, files[path], chains, rules.context) else { continue }
                let failure = CommandFailure(
                    .input,
                    "the key \(name) does not match the certificate \(site.certificates.joined(separator: " or "))",
                    remedy: "Use the certificate that was issued for this key, or a reference to the certificate's key."
                )
                reportProblem(.nginx, subject: name, failure, isError: setup.isStrict)
            }
            guard isRunning, site.keys.contains(where: kmsKeys.contains) else { continue }
            let missing = site.names.notCovered(by: chains.flatMap(\.names))
            if !missing.isEmpty {
                warn(
                    .nginx, slot: nil, subject: site.certificates[0],
                    "\(site.certificates[0]) lacks the server name \(missing.text)",
                    remedy: "Use that site's own certificate, or add the name to this one.")
            }
            for (path, chain) in zip(site.certificates, chains) {
                guard let probe = site.probe(for: chain), probed.insert(path).inserted else { continue }
                if deadline.isOver {
                    skipped += 1
                } else if let failure = Self.problem(at: probe, path, chain, rules) {
                    // Doctor often runs between an edit and its reload. Only the agent's files must be served already.
                    reportProblem(.nginx, subject: probe.text, failure, isError: setup.isStrict && files[path] != nil)
                } else {
                    served.append((probe, chain))
                }
            }
        }
        if let first = served.min(by: { $0.chain.expiry < $1.chain.expiry }) {
            let others = served.count > 1 ? "; \(served.count - 1) more are served, and last at least as long" : ""
            pass(
                .nginx, subject: first.probe.text,
                "\(first.probe.text) serves its certificate (\(first.chain.summary))\(others)")
        }
        if skipped > 0 { skip(.nginx, slot: nil, "no time was left for the handshakes of \(skipped) certificates") }
    }

    private static func problem(
        at probe: TLSProbe, _ path: String, _ chain: CertificateChain, _ rules: CertificateRules
    ) -> CommandFailure? {
        let remedy = "Reload NGINX, and see its error log."
        do {
            let sent = try probe.certificates(like: chain.leaf)
            guard chain.isSent(as: sent) else {
                let other = (try? CertificateChain(sent[0], candidates: []))?.summary ?? ""
                return CommandFailure(
                    .input, "\(probe.text) serves another chain (\(other)) than \(path)", remedy: remedy)
            }
        } catch {
            return CommandFailure(
                .input, "the handshake with \(probe.text) failed: \(error.reason)",
                remedy: "Fix any failed step above first. Otherwise reload NGINX, and see its error log.")
        }
        return Replacement(of: nil, by: chain, rules: rules).flaw.map {
            CommandFailure(.input, "clients reject \(probe.text): \($0.message)", remedy: $0.remedy)
        }
    }

    /// Returns the key's printable name if it is known to fit none of the certificates.
    private func mismatch(
        _ value: String, _ path: String, _ reference: ReferenceFile?, _ chains: [CertificateChain],
        _ context: LibraryContext
    ) -> String? {
        if case .privateKey? = try? KeyFiles.kind(of: path) {
            guard let key = try? KeyFileInput.read(path, what: "the key", remedy: "").privateKeys.first else {
                return nil
            }
            return chains.contains { key.isOf($0.leaf.der, in: context) } ? nil : path
        }
        let label = reference?.name ?? Self.label(in: value)
        guard let label, let known = reference?.publicKey.map({ [$0] }) ?? publicKeys[label] else { return nil }
        let fits = known.contains { info in
            chains.contains { $0.publicKeyInfo == PublicKey.normalized(info, in: context) }
        }
        return fits ? nil : reference?.path ?? "\"\(label)\""
    }

    /// The label in an `engine:` or `store:` key.
    static func label(in value: String) -> String? {
        guard value.hasPrefix("engine:") || value.hasPrefix("store:"),
            let start = ["object=", "label_", "store:kms:"].compactMap({ value.firstRange(of: $0) }).first
        else { return nil }
        return PercentCoding.decode(String(value[start.upperBound...].prefix { !";?".contains($0) })).map {
            String(decoding: $0, as: UTF8.self)
        }
    }
}
