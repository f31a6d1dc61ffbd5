// SPDX-License-Identifier: Apache-2.0
import OpenSSLCrypto

/// What a server leaves out of a chain.
extension CertificateRules {
    /// A chain, and a sentence for each part that was left out of it.
    typealias Trimmed = (chain: CertificateChain, omissions: [String])

    /// Why no client would accept the chain now.
    func flaw(of chain: CertificateChain) -> ChainProblem? {
        do {
            try ServerCertificate(chain.certificates, rules: self).check(host: nil)
            return nil
        } catch {
            return error as? ChainProblem ?? ChainProblem(.unusable, "\(error)", remedy: "Use another certificate.")
        }
    }

    /// Trims each path, and leaves out the unusable ones if another one is usable.
    func trimmed(_ chain: CertificateChain) -> Trimmed {
        let paths: [Trimmed] = chain.paths.map { trimmed(path: $0, of: chain) }
        guard paths.count > 1 else { return paths.first ?? (chain, []) }
        let flaws: [ChainProblem?] = paths.map { flaw(of: $0.chain) }
        let hasUsablePath: Bool = flaws.contains { $0 == nil }
        var kept: [[Certificate]] = []
        var omissions: [String] = []
        for (path, flaw) in zip(paths, flaws) {
            if let flaw, hasUsablePath {
                let anchor: String = path.chain.top.issuerText(in: context)
                omissions.append("the path to \"\(anchor)\" is left out, because on it \(flaw.message)")
                continue
            }
            omissions += path.omissions.filter { !omissions.contains($0) }
            let isPartOfAnother: Bool = zip(paths, flaws).contains { other, flaw in
                flaw == nil && other.chain.der.count > path.chain.der.count
                    && other.chain.der.starts(with: path.chain.der)
            }
            if !isPartOfAnother { kept.append(path.chain.issuers) }
        }
        return (chain.keeping(paths: kept), omissions)
    }

    /// Leaves out an expired or weak cross-certificate at the end. Clients stop at a root before they reach it.
    private func trimmed(path: CertificateChain, of chain: CertificateChain) -> Trimmed {
        for (index, issuer) in path.issuers.enumerated() {
            do {
                let name: String = "certificate \((chain.der.firstIndex(of: issuer.der) ?? 0) + 1) of the chain"
                try checkDates(issuer, name)
                try checkStrength(issuer, name)
            } catch {
                guard let problem = error as? ChainProblem, problem.cause != .unsupported else { break }
                let rest: CertificateChain = path.keeping(paths: [Array(path.issuers.prefix(index))])
                // Without the root, only the leaf's own issuer is known to be necessary.
                guard
                    rest.root != nil || anchors.reach(of: rest, at: now) != .unknown
                        || (index > 0 && path.root == nil && anchors.reach(of: path, at: now) == .unknown)
                else { break }
                return (rest, ["\(problem.message), so it is left out"])
            }
        }
        return (path, [])
    }
}
