// SPDX-License-Identifier: Apache-2.0
import KMSModel
import OpenSSLCrypto

/// The one judgement of a new chain: whether it serves all clients of the current one.
package struct Replacement {
    /// The new chain as it is stored and served.
    package private(set) var chain: CertificateChain
    private let omissions: [String]
    /// Whether a rollback selected the new chain.
    private let isRestored: Bool
    /// The names that a server uses, if they are known. Dropping other names then costs no client.
    package var usedNames: [AlternativeName] = []
    private let current: CertificateChain?
    private let rules: CertificateRules

    /// A public certificate lasts at most 398 days, so no server needs an older decision.
    private static var decisionLifetime: Int64 { 400 * 86_400 }
    /// A certificate with less time left can expire before the next renewal run.
    private static var minRemainingTime: Int64 { 6 * 3_600 }

    package init(of current: CertificateChain?, by new: CertificateChain, rules: CertificateRules) {
        self.rules = rules
        self.current = current.map { rules.trimmed($0).chain }
        (chain, omissions) = rules.trimmed(new)
        isRestored = new.notes.isRestored == true
        chain.notes = ChainNotes()
        chain.notes.site = current?.notes.site ?? new.notes.site
        let wantedNames = chain.notes.site?.wantedNames ?? []
        if Set(chain.names.map(\.text)).isSuperset(of: wantedNames) { chain.notes.site?.wantedNames = nil }
        let revocations = current?.notes.revocations?.filter { $0.value > rules.now }
        if revocations?.isEmpty == false { chain.notes.revocations = revocations }
        if current?.notes.isRestored == true { chain.notes.predecessor = current?.fingerprint }
        if let time = current?.notes.downgradeAllowedAt, time > rules.now - Self.decisionLifetime {
            chain.notes.downgradeAllowedAt = time
        }
    }

    /// Records the operator's decision for the agents.
    package mutating func allowDowngrade() { chain.notes.downgradeAllowedAt = rules.now }

    /// Says what was left out of the new chain, and what it loses without being refused.
    package var notice: String? {
        let all: [String] = omissions + [lostClientUse].compactMap(\.self)
        return all.isEmpty ? nil : all.joined(separator: "; ")
    }

    /// Why no client would accept the new chain now.
    package var flaw: ChainProblem? {
        if let flaw = rules.flaw(of: chain) { return flaw }
        return (try? chain.brokenLink()).map {
            ChainProblem(.unusable, $0, remedy: "Get the complete chain from the CA again.")
        }
    }

    /// Why the new chain is worse than the current one. Only the dates matter if that is for another purpose.
    package var downgrade: ChainProblem? {
        guard let current else { return nil }
        let isInUse = (try? current.leaf.allows(rules.purpose, in: rules.context)) == true && !current.names.isEmpty
        switch flaw {
        case let flaw? where flaw.cause == .expired || flaw.cause == .notYetValid:
            if current.validity.contains(rules.now) { return flaw }
        case let flaw? where flaw.cause == .unusable:
            if isInUse, rules.flaw(of: current) == nil { return flaw }
        default: break
        }
        guard isInUse, !current.isPlaceholder else { return nil }
        if let problem = earlyExpiry(comparedWith: current) { return problem }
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
        if let lost = lostPath(of: current) { return lostAnchor(of: lost) }
        return lostFirstPath(of: current)
    }

    /// A CA whose certificates always last only hours is accepted, because the current one then expires soon too.
    private func earlyExpiry(comparedWith current: CertificateChain) -> ChainProblem? {
        let expiresSoon: Bool = chain.expiry < rules.now + Self.minRemainingTime
        let isChosen = isRestored || chain.notes.site?.isFromOwnCA(chain) == true
        guard expiresSoon, !isChosen, current.expiry > rules.now + 86_400 else { return nil }
        return ChainProblem(
            .expiresSoon,
            "the new certificate expires on \(Timestamp(seconds: chain.expiry).rfc3339), and the current one only on "
                + Timestamp(seconds: current.expiry).rfc3339,
            remedy: "Use a certificate that is valid for longer.")
    }

    /// A refusal would let the site expire, because public CAs no longer issue this usage.
    private var lostClientUse: String? {
        guard let current, !current.isPlaceholder,
            (try? current.leaf.allows(.clientAuthentication, in: rules.context)) == true,
            (try? chain.leaf.allows(.clientAuthentication, in: rules.context)) == false
        else { return nil }
        return "warning: unlike the current certificate, the new one lacks clientAuth. If it is also a client"
            + " certificate, as in proxy_ssl_certificate, use another one there"
    }

    /// A new leaf may come from another CA. But no CA that the new chain still has may leave the first path.
    private func lostFirstPath(of current: CertificateChain) -> ChainProblem? {
        let hasSameLeaf = chain.leaf.der == current.leaf.der
        guard chain.der != current.der, hasSameLeaf || chain.paths.count > 1 else { return nil }
        return rules.lostIssuers(serving: chain, insteadOf: current.leaf, current.issuers)
            .first { old in hasSameLeaf || chain.certificates.contains { rules.hasSameIssuer($0, as: old) } }
            .map(rules.loss)
    }

    /// A path of the current chain whose clients would reject the new one.
    private func lostPath(of current: CertificateChain) -> CertificateChain? {
        guard chain.der != current.der else { return nil }
        let paths: [CertificateChain] = current.paths
        let lost: [CertificateChain] = paths.filter { old in !chain.paths.contains { leads($0, toAnchorOf: old) } }
        // The site stays with its CA. A second path exists for clients whose trust store is not this machine's.
        if !lost.isEmpty, lost.count < paths.count { return lost.first }
        let old: TrustAnchors.Reach = rules.anchors.reach(of: current, at: rules.now)
        let new: TrustAnchors.Reach = rules.anchors.reach(of: chain, at: rules.now)
        guard new >= old else { return paths.first }
        if new != .unknown || current.isSelfSigned { return nil }
        return lost.first
    }

    /// Clients of a private CA trust the issuer of a path's last certificate.
    private func leads(_ path: CertificateChain, toAnchorOf old: CertificateChain) -> Bool {
        if let root = path.root, (try? old.top.isIssued(by: root, in: rules.context)) == true { return true }
        let hasOtherRoot = path.root.map(old.top.namesIssuer) == true
        return path.certificates.dropLast(hasOtherRoot ? 1 : 0).contains { rules.hasSameIssuer($0, as: old.top) }
    }

    private func lostAnchor(of current: CertificateChain) -> ChainProblem {
        let (old, new) = (current.top.issuerText(in: rules.context), chain.top.issuerText(in: rules.context))
        let lacksIssuers = chain.issuers.isEmpty && !current.issuers.isEmpty && !chain.isSelfSigned
        return ChainProblem(
            .lostAnchor,
            "the new chain has no path to the current trust anchor \"\(old)\": it "
                + (lacksIssuers
                    ? "has no intermediates" : old == new ? "ends at another CA of that name" : "ends at \"\(new)\""),
            remedy: "Use the full chain from the site's CA with its cross-certificates, not one from a staging CA.")
    }
}
