// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSupport

/// Where a command finds a site: in a group of the KMS, or on a web server that renews by itself.
package protocol RotationAccess {
    /// Whether the credential has only the renewer's permissions.
    var actsAsRenewer: Bool { get }

    /// A session that may change the site's key.
    func kms() throws -> any KeyManager

    /// The site's renewer, if that is this machine. It fails if nothing could give the site a certificate.
    func rotatingRenewer(of site: StoredSite) throws -> (any SiteRenewer)?

    /// Whether a certificate of another family has the site's names, such as an RSA one beside an EC one.
    func hasTwin(_ site: StoredSite) -> Bool
    /// Whether clients may know the site's key, as from a TLSA record.
    func pins(_ site: StoredSite, isImported: Bool) -> Bool
    /// Nil if the KMS keeps no reports.
    func servers(of site: StoredSite) throws -> [KeyTypeRule.Server]?
    /// Returns the site's chain once it is for this key.
    func certify(_ site: StoredSite, key: Sobject, _ wait: SiteWait) throws -> CertificateChain

    /// Returns whether this machine serves the site's stored chain afterwards.
    @discardableResult
    func syncThisMachine(for site: StoredSite) -> Bool
}

extension FleetAccess: RotationAccess {
    package func rotatingRenewer(of site: StoredSite) throws -> (any SiteRenewer)? {
        if site.record?.renewal == .server { throw site.renewedByServer("Run this command as root on that server.") }
        guard site.record?.renewal != .renewer || renewer(of: site) != nil else {
            throw CommandFailure(
                .input, "the group of \(site.title) has no renewer", remedy: "Run `kmsctl renewer setup` first.")
        }
        return localRenewer(of: site)
    }

    package func hasTwin(_ site: StoredSite) -> Bool { !twins(of: site).isEmpty }

    /// A choice for one site outlasts its imported key, because its clients go on pinning.
    package func pins(_ site: StoredSite, isImported: Bool) -> Bool {
        guard let policy = renewer(of: site)?.keyPolicy else { return false }
        return (isImported ? policy.choice(forKey: site.key) : policy.sites[site.key]) == .keep
    }

    package func servers(of site: StoredSite) throws -> [KeyTypeRule.Server]? {
        try kms().servings(ofKey: site.key).map(KeyTypeRule.servers)
    }

    package func certify(_ site: StoredSite, key: Sobject, _ wait: SiteWait) throws -> CertificateChain {
        try wait.certificate(of: site, self) { $0.isFor(key) }
    }
}

/// `kmsctl site rotate`. It records the intent, and waits for the steps. If it is interrupted, the renewer takes them.
package final class SiteRotation {
    /// The site's current chain.
    package private(set) var chain: CertificateChain
    private let site: StoredSite
    private let fleet: any RotationAccess
    private let renewer: (any SiteRenewer)?
    private let wait: SiteWait
    private let run: RotationRun
    private var hasNewKey: Bool = false
    private var nextKey: Sobject?

    /// How long a finished procedure is taken for the one that the command means, in seconds.
    private static var repeatWindow: Int64 { 86_400 }

    package init(_ site: StoredSite, _ fleet: any RotationAccess, _ wait: SiteWait) throws {
        let renewer = try fleet.rotatingRenewer(of: site)
        guard !site.chain.isPlaceholder else {
            throw CommandFailure(
                .refused, "\(site.title) has no certificate yet", remedy: "Finish `kmsctl site add` first.")
        }

        self.site = site
        self.fleet = fleet
        self.wait = wait
        self.renewer = renewer
        run = try RotationRun(
            site, for: wait.isForced ? .forcedCommand : .command, renewer: renewer,
            now: { renewer?.rules.now ?? Timestamp.now.seconds }, connect: fleet.kms)
        chain = site.chain
    }

    package var isManual: Bool { renewer == nil && site.record?.renewal != .renewer }
    package var isRenewedHere: Bool { renewer != nil }
    /// The site after a move to a key with another name.
    package var key: String { chain.keyName ?? site.key }
    /// Until when clients accept a stolen key's certificate from a CA that publishes no revocation list.
    package var endOfUnrevocable: Int64? { run.facts.endOfUnrevocable }
    /// What finishes the procedure if this command does not.
    private var isFinishedByTimer: Bool { site.record?.renewal == .renewer }
    package var isReplaced: Bool { hasNewKey || chain.der != site.chain.der }
    package var isChanged: Bool { isReplaced || run.isChanged }
    /// The key versions that this run has revoked.
    package var revokedKeys: [String] { run.revokedKeys }
    /// The serial numbers whose revocation the CA has confirmed.
    package var revokedSerials: [String] { run.facts.stolenCertificates(.confirmed).map(\.serial) }

    // MARK: A new key

    /// The new version is the record of the intent, from which the renewer finishes the rotation.
    ///
    /// - Parameter type: nil for the key's own, or the default after an imported key.
    @discardableResult
    package func provideKey(as type: TLSKeyType? = nil) throws -> Sobject {
        var key = try fleet.kms().newestKey(of: site)
        if try type.map(key.has) == false || !isUnused(key) {
            key = try run.replaceKey(as: type)
            hasNewKey = true
        }
        nextKey = key
        return key
    }

    /// Returns the CSR if the site has a CA without ACME.
    package func rotate() throws -> String? {
        let key = try nextKey ?? provideKey()
        guard !isManual else { return try fleet.kms().signingRequest(for: site) }
        try certify(key)
        do {
            if case .retire = try run.next(rereading: true) { _ = try run.advance() }
        } catch var failure as CommandFailure {
            failure.message = "the new certificate is stored, but the old key was not retired: " + failure.message
            throw failure
        }
        return nil
    }

    /// A generated key without a certificate is that of an interrupted run.
    private func isUnused(_ key: Sobject) throws -> Bool {
        guard key.canSign, run.facts.stolenCount < run.facts.versions.count, try fleet.kms().hasGenerated(key) else {
            return false
        }
        return try !ChainStore(file: nil).history(site.key, fleet.kms()).contains { $0.isFor(key) }
    }

    private func certify(_ key: Sobject) throws { chain = try fleet.certify(site, key: key, wait) }

    // MARK: A stolen key

    /// Whether the command means the recorded theft, and not one of the current key.
    package var meansRecordedTheft: Bool {
        let facts = run.facts
        // After a later rotation, the command means the key of that one.
        guard facts.stolenCount > 0, facts.stolenCount >= facts.versions.count - 1 else { return false }
        guard facts.isTheftSettled else { return true }
        return site.record?.compromise.map { (facts.now - Self.repeatWindow...facts.now + 3_600).contains($0.time) }
            == true
    }

    /// Declares every version stolen that existed at the start. From then on, the renewer finishes the procedure.
    package func declareTheft(resumes: Bool) throws {
        let facts = run.facts
        var last = facts.versions.count - 1
        // An attacker may have imported the newest key, so only a generated one counts as the replacement.
        if resumes, let newest = facts.versions.last, try facts.hasSuccessor || fleet.kms().hasGenerated(newest.key) {
            last = facts.stolenCount - 1
        }
        if !resumes, fleet.actsAsRenewer { try fleet.kms().checkRenewable(key: site.key, rotates: true) }
        try run.confirmTheft(through: last)
    }

    /// Gives the site a new key and certificate.
    ///
    /// - Returns: the CSR, if the procedure has to wait for a CA without ACME.
    package func replaceStolenKey() throws -> String? {
        try whileStolenKeySigns {
            try noteCopies()
            guard case .certify = try advance(), let newest = run.facts.versions.last else { return nil }
            guard !isManual else { return try fleet.kms().signingRequest(for: site) }
            try certify(newest.key)
            return nil
        }
    }

    /// Revokes the stolen versions and their certificates, once the servers have left them.
    package func revokeStolenKey(after wait: SiteWait) throws {
        try whileStolenKeySigns { try finishTheft(after: wait) }
    }

    private func whileStolenKeySigns<Value>(_ step: () throws -> Value) throws -> Value {
        // A CA's refusal to revoke an old certificate is no reason for a lasting alarm.
        defer {
            if run.facts.isTheftSettled, let theft = run.facts.site.record?.compromise {
                try? renewer?.state(ofKey: site.key).markReplaced(stolenKey: theft.publicKey)
            }
        }
        do {
            return try step()
        } catch var failure as CommandFailure where [.unreachable, .unauthenticated].contains(failure.code) {
            let rest =
                isFinishedByTimer
                ? "The renewer continues, and so does a repeat of this command." : "Repeat this command."
            failure.remedy = [failure.remedy, "The stolen key may still sign.", rest].compactMap(\.self).joined(
                separator: " ")
            throw failure
        }
    }

    private func finishTheft(after wait: SiteWait) throws {
        if run.facts.stolen.contains(where: { !$0.key.isRevoked }) { fleet.syncThisMachine(for: site) }
        try awaitRevocation(wait)
        chain = run.facts.site.chain
        try refuseHiddenVersions()

        guard run.facts.revocations == nil, let first = run.facts.stolenCertificates.first else { return }
        for other in run.facts.stolenCertificates.dropFirst() { Output.note(lackOfAccount(for: other).sentence) }
        var failure = lackOfAccount(for: first)
        failure.message = "the new certificate is stored and the old key is revoked, but \(failure.message)"
        throw failure
    }

    private func refuseHiddenVersions() throws {
        let count = run.facts.hiddenCount
        guard count > 0 else { return }
        throw CommandFailure(
            .refused,
            "the new certificate is stored and the old key is revoked, but the KMS hides the versions of \"\(site.key)\" up to \(count), so their certificates are not revoked",
            remedy:
                "Unless they have expired, ask the CA to revoke them."
        )
    }

    private func awaitRevocation(_ wait: SiteWait) throws {
        var need = RotationNeed.nothing
        let late = try wait.until {
            need = try advance()
            switch need {
            case .awaitServers(let holdouts) where !holdouts.following.isEmpty:
                return "for \(Output.firstFew(holdouts.following)) to serve the new certificate; \(SiteWait.syncTime)"
            case .awaitSync:
                return "\(Output.duration(seconds: run.facts.syncWait)) for the web servers' next sync"
            default:
                return nil
            }
        }
        guard !run.facts.isTheftSettled else {
            guard !revokedKeys.isEmpty, try fleet.kms().servings(ofKey: site.key) == nil else { return }
            return Output.note(
                "this KMS keeps no reports, so check the servers with `kmsctl site list \(site.key.shellWord) --connect HOST`."
                    + " One without the new certificate fails its handshakes until its next sync")
        }
        throw unfinished(need, late: late)
    }

    private func unfinished(_ need: RotationNeed, late: String?) -> CommandFailure {
        let start = "the new certificate is stored, but nothing was revoked yet"
        let rest =
            isFinishedByTimer
            ? "The renewer then revokes the old key, and so does a repeat of this command."
            : "Then repeat this command."
        switch need {
        case .awaitServers(let holdouts):
            return CommandFailure(
                .temporary, "\(start), because \(holdouts.cause)",
                remedy: "\(holdouts.remedy) \(rest) To revoke without them, add --force.")
        case .awaitSync:
            return CommandFailure(
                .temporary, "\(start): timed out waiting \(late ?? "")",
                remedy: "Run `kmsctl nginx sync` on each server, and repeat this command with --force.")
        default:
            return CommandFailure(
                .temporary, "the KMS does not show yet that the old key of \(site.title) is replaced and revoked",
                remedy: "Run this command again.")
        }
    }

    private func advance() throws -> RotationNeed {
        if wait.isForced, case .awaitServers(let holdouts) = try run.next(for: .command) {
            Output.note("\(holdouts.cause). Their handshakes fail until they have the new key")
        }
        return try run.advance()
    }

    private func noteCopies() throws {
        guard try fleet.kms().storesChains else { return }
        let plans = try fleet.kms().plans(for: .revoke(isCompromised: true), keys: [site.key], allVersions: true)
        let copies = plans.flatMap(\.remaining).filter { $0.relation != .unknown }
        guard !copies.isEmpty else { return }
        Output.note(
            "these keys may be copies or versions; check them, and use `kmsctl key revoke --compromised`: "
                + Output.firstFew(copies.map(\.label)))
    }

    private func lackOfAccount(for certificate: CertificateChain) -> CommandFailure {
        CommandFailure(
            .issuance, "kmsctl has no ACME account that can revoke the certificate with \(certificate.summary)",
            remedy: RenewalJob.revocationRemedy(for: certificate, ofSite: site.key.shellWord))
    }
}
