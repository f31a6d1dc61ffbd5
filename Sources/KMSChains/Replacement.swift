// SPDX-License-Identifier: Apache-2.0
import OpenSSLCrypto

/// The one judgement of a new chain: whether it serves all clients of the current one.
package struct Replacement {
    /// The new chain as it is stored and served.
    package private(set) var chain: CertificateChain
    /// Says what was left out of it.
    package private(set) var notice: String?
    /// The names that a server uses, if they are known. Dropping other names then costs no client.
    package var usedNames: [AlternativeName] = []
    private let current: CertificateChain?
    private let rules: CertificateRules

    /// A public certificate lasts at most 398 days, so no server needs an older decision.
    private static var decisionLifetime: Int64 { 400 * 86_400 }

    package init(of current: CertificateChain?, by new: CertificateChain, rules: CertificateRules) {
        self.rules = rules
        self.current = current.map { Self.trimmed($0, rules).chain }
        (chain, notice) = Self.trimmed(new, rules)
        chain.notes = ChainNotes()
        if current?.notes.isRestored == true { chain.notes.predecessor = current?.fingerprint }
        if let time = current?.notes.downgradeAllowedAt, time > rules.now - Self.decisionLifetime {
            chain.notes.downgradeAllowedAt = time
        }
    }

    /// Records the operator's decision for the agents.
    package mutating func allowDowngrade() { chain.notes.downgradeAllowedAt = rules.now }

    /// Why no client would accept the new chain now.
    package var flaw: ChainProblem? {
        if let flaw = flaw(of: chain) { return flaw }
        return (try? chain.brokenLink()).map {
            ChainProblem(.unusable, $0, remedy: "Get the complete chain from the CA again.")
        }
    }

    /// Why the new chain is worse than the current one. Only the dates matter if that is not a TLS server's.
    package var downgrade: ChainProblem? {
        guard let current else { return nil }
        let isServers = (try? current.leaf.isForServers(in: rules.context)) == true && !current.names.isEmpty
        switch flaw {
        case let flaw? where flaw.cause == .expired || flaw.cause == .notYetValid:
            if current.validity.contains(rules.now) { return flaw }
        case let flaw? where flaw.cause == .unusable:
            if isServers, self.flaw(of: current) == nil { return flaw }
        default: break
        }
        guard isServers else { return nil }
        let names = current.alternativeNames.isEmpty ? chain.names : chain.alternativeNames
        let unserved = Set(usedNames.notCovered(by: current.names))
        let needed = usedNames.isEmpty ? current.names : usedNames.filter { !unserved.contains($0) }
        guard !needed.isEmpty else { return nil }
        let dropped = needed.notCovered(by: names)
        guard dropped.isEmpty else {
            return ChainProblem(
                .droppedName, "the new certificate lacks \(dropped.text), which the current one has",
                remedy: "Use a certificate with all of the site's names.")
        }
        return keepsAnchor(of: current) ? nil : lostAnchor(of: current)
    }

    private func flaw(of chain: CertificateChain) -> ChainProblem? {
        do {
            try ServerCertificate(chain.certificates, rules: rules).check(host: nil)
            return nil
        } catch {
            return error as? ChainProblem ?? ChainProblem(.unusable, "\(error)", remedy: "Use another certificate.")
        }
    }

    private func keepsAnchor(of current: CertificateChain) -> Bool {
        guard chain.der != current.der else { return true }
        let (old, new) = (
            rules.anchors.reach(of: current, at: rules.now), rules.anchors.reach(of: chain, at: rules.now)
        )
        guard new >= old else { return false }
        if new != .unknown || current.leaf.subject == current.leaf.issuer { return true }
        // Clients of a private CA trust the issuer of the last certificate.
        let context = rules.context
        if let root = chain.root, root.subject == current.top.issuer {
            return (try? current.top.isIssued(by: root, in: context)) == true
        }
        let key = try? current.top.authorityKeyIdentifier(in: context)
        return chain.certificates.contains {
            $0.issuer == current.top.issuer
                && (key == nil || (try? $0.authorityKeyIdentifier(in: context)) ?? key == key)
        }
    }

    private func lostAnchor(of current: CertificateChain) -> ChainProblem {
        let (old, new) = (current.top.issuerText(in: rules.context), chain.top.issuerText(in: rules.context))
        let lacksIssuers = chain.issuers.isEmpty && !current.issuers.isEmpty && chain.leaf.subject != chain.leaf.issuer
        return ChainProblem(
            .lostAnchor,
            "the new chain has no path to the current trust anchor \"\(old)\": it "
                + (lacksIssuers
                    ? "has no intermediates" : old == new ? "ends at another CA of that name" : "ends at \"\(new)\""),
            remedy: "Use the full chain from the site's CA, not one from a staging CA.")
    }

    /// Leaves out an expired or weak cross-certificate at the end. Clients stop at a root before they reach it.
    private static func trimmed(_ chain: CertificateChain, _ rules: CertificateRules) -> (
        chain: CertificateChain, notice: String?
    ) {
        for (index, issuer) in chain.issuers.enumerated() {
            do {
                let name = "certificate \(index + 2) of the chain"
                try rules.checkDates(issuer, name)
                try rules.checkStrength(issuer, name)
            } catch {
                guard let problem = error as? ChainProblem, problem.cause != .unsupported else { break }
                let rest = chain.keeping(issuers: index)
                // Without the root, only the leaf's own issuer is known to be necessary.
                guard
                    rest.root != nil || rules.anchors.reach(of: rest, at: rules.now) != .unknown
                        || (index > 0 && chain.root == nil && rules.anchors.reach(of: chain, at: rules.now) == .unknown)
                else { break }
                return (rest, "\(problem.message), so it is left out")
            }
        }
        return (chain, nil)
    }
}
