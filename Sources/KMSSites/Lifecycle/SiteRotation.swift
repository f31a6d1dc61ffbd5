// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel

/// `kmsctl site rotate`. Each step is derived from the KMS, so a repeat resumes an interrupted run.
package final class SiteRotation {
    package private(set) var isChanged: Bool = false
    /// The site's current chain.
    package private(set) var chain: CertificateChain
    /// The serial numbers whose revocation the CA has confirmed.
    package private(set) var revokedSerials: [String] = []
    /// The key versions that this run has revoked.
    package private(set) var revokedKeys: [String] = []
    private let site: StoredSite
    private let fleet: FleetAccess
    private let wait: SiteWait

    /// How long a finished procedure is taken for the one that the command means, in seconds.
    private static var repeatWindow: Int64 { 86_400 }

    package init(_ site: StoredSite, _ fleet: FleetAccess, _ wait: SiteWait) throws {
        self.site = site
        self.fleet = fleet
        self.wait = wait
        chain = site.chain
        if site.record?.renewal == .server {
            throw site.renewedByServer(
                "Run `kmsctl key rotate \(site.key.shellWord)`; its next sync orders the certificate.")
        }
        guard !site.chain.isPlaceholder else {
            throw CommandFailure(
                .refused, "\(site.title) has no certificate yet", remedy: "Finish `kmsctl site add` first.")
        }
        guard isManual || fleet.renewer(of: site) != nil else {
            throw CommandFailure(
                .input, "the group of \(site.title) has no renewer", remedy: "Run `kmsctl renewer setup` first.")
        }
    }

    package var isManual: Bool { site.record?.renewal != .renewer }

    // MARK: A new key

    /// Returns the CSR if the site has a CA without ACME.
    package func rotate() throws -> String? {
        // A generated key without a certificate is that of an interrupted run.
        let key: Sobject = try fleet.kms().key(site.key)
        let isCertified: Bool = try fleet.kms().chains(ofKey: site.key).contains { $0.isFor(key) }
        let isCompromised: Bool = try site.record?.compromise?.publicKey == key.publicKeyDigest()
        let isFresh = try key.canSign && !isCertified && !isCompromised && fleet.kms().hasGenerated(key)
        let new = isFresh ? key : try newKey()
        guard !isManual else { return try fleet.signingRequest(for: site) }
        try certify(new)
        do {
            try fleet.kms().retireVersions(ofKey: site.key, grace: Renewal.grace)
        } catch var failure as CommandFailure {
            failure.message = "the new certificate is stored, but the old key was not retired: " + failure.message
            throw failure
        }
        return nil
    }

    private func newKey() throws -> Sobject {
        let key: Sobject = try fleet.kms().rotate(key: site.key)
        isChanged = true
        return key
    }

    private func certify(_ key: Sobject) throws {
        chain = try wait.certificate(of: site, fleet) { $0.isFor(key) }
        if chain.der != site.chain.der { isChanged = true }
    }

    // MARK: A compromised key

    /// Whether `replaceCompromised` continues an earlier run.
    package func resumesCompromise() throws -> Bool {
        guard let start = site.record?.compromise else { return false }
        let kms: any KeyManager = try fleet.kms()
        let newest: Sobject = try kms.key(site.key)
        let versions: [Sobject] = try [newest, kms.version(before: newest, named: site.key)].compactMap(\.self)
        // After a later rotation, the command means the key of that one.
        guard let stolen = try versions.first(where: { try $0.publicKeyDigest() == start.publicKey }) else {
            return false
        }
        let now: Int64 = Timestamp.now.seconds
        // Transit has no states of versions, and withdraws the operation instead.
        let isRevoked: Bool = stolen.state == .compromised || !stolen.keyOps.contains(.sign)
        let isUnfinished: Bool = !isRevoked || !chain.isFor(newest) || stolen.kid == newest.kid
        return isUnfinished || (now - Self.repeatWindow...now + 3_600).contains(start.time)
    }

    /// Replaces every version that existed at the start, and revokes these with their certificates.
    ///
    /// - Returns: the CSR, if the procedure has to wait for a CA without ACME.
    package func replaceCompromised(resumes: Bool) throws -> String? {
        var key: Sobject = try fleet.kms().key(site.key)
        let digest: String = try key.publicKeyDigest()
        if !resumes {
            if fleet.actsAsRenewer { try fleet.kms().checkRenewable(key: site.key, rotates: true) }
            isChanged = try fleet.updateRecord(of: site) { record, _ in
                record.compromise = SiteRecord.Compromise(publicKey: digest, time: Timestamp.now.seconds)
            }
        }
        if !resumes || site.record?.compromise?.publicKey == digest { key = try newKey() }
        if try !chain.isFor(key) && !fleet.kms().hasGenerated(key) { key = try newKey() }
        if isManual, !chain.isFor(key) { return try fleet.signingRequest(for: site) }
        if !isManual { try certify(key) }
        let plans: [KeyChangePlan] = try fleet.kms().plans(
            for: .revoke(isCompromised: true), keys: [site.key], allVersions: true)
        let old: [KeyTarget] = plans.flatMap(\.targets).filter { $0.id != key.keyID.text }
        if !old.isEmpty { try waitForServers() }
        let result: KeyChangeResult = try fleet.kms().apply(
            .revoke(isCompromised: true), following: KeyChangePlan(targets: old))
        revokedKeys = result.changed.map(\.target.id)
        if !revokedKeys.isEmpty { isChanged = true }
        let copies: [RemainingKey] = plans.flatMap(\.remaining).filter { $0.relation != .unknown }
        if !copies.isEmpty {
            Output.note(
                "these keys may be copies or versions; check them, and use `kmsctl key revoke --compromised`: "
                    + Output.firstFew(copies.map(\.label)))
        }
        let left: [CommandFailure] = result.failed.map(\.failure) + (try revokeCertificates(except: key))
        guard var failure = left.first else { return nil }
        for other in left.dropFirst() { Output.note(other.sentence) }
        let done: String = result.failed.isEmpty ? " and the old key is revoked" : ""
        failure.message = "the new certificate is stored\(done), but \(failure.message)"
        throw failure
    }

    /// The old key stops signing, so a server that still has it would fail every handshake.
    private func waitForServers() throws {
        fleet.syncThisMachine(for: site)
        guard try fleet.kms().servings(ofKey: site.key) != nil else { return try waitForNextSync() }
        var unconfirmed: [String] = []
        let late: String? = try wait.until {
            let kms: any KeyManager = try fleet.kms()
            let servings: [FleetTable.Serving] = try kms.servings(ofKey: site.key) ?? []
            let behind: [FleetTable.Serving] = servings.filter {
                $0.site.isInUse && $0.site.publicKey != chain.publicKeyDigest
            }
            let group = try GroupServers(ofGroup: site.groupID, kms)
            unconfirmed = (behind.map { group.title(of: $0.server, host: $0.host) } + group.unknown).unique
            let live = behind.filter { $0.standing != .silent }.map { group.title(of: $0.server, host: $0.host) }.unique
            guard !live.isEmpty, !wait.isForced else { return nil }
            return "for \(Output.firstFew(live)) to serve the new certificate; \(SiteWait.syncTime)"
        }
        guard !unconfirmed.isEmpty || late != nil else { return }
        let cause: String = "these servers have not reported the new certificate: \(Output.firstFew(unconfirmed))"
        guard !wait.isForced else { return Output.note("\(cause). Without it, handshakes fail until the next sync") }
        throw CommandFailure(
            .temporary, "the new certificate is stored, but nothing was revoked yet, because \(cause)",
            remedy:
                "Run `kmsctl nginx sync` on each, and repeat this command. If one is gone, run `kmsctl server remove`. To revoke without them, add --force."
        )
    }

    /// Without reports, only time shows that the servers have synced.
    private func waitForNextSync() throws {
        let seconds: Int64 = wait.isForced ? 0 : fleet.localRenewer(of: site)?.syncWait ?? Renewer.defaultSyncWait
        if let late = try wait.forNextSync(seconds: seconds) {
            throw CommandFailure(
                .temporary, "the new certificate is stored, but nothing was revoked yet: timed out waiting \(late)",
                remedy: "Run `kmsctl nginx sync` on each server, and repeat this command with --force.")
        }
        Output.note(
            "this KMS keeps no reports, so check the servers with `kmsctl site list \(site.key.shellWord) --connect HOST`."
                + " One without the new certificate fails its handshakes until its next sync")
    }

    /// Returns a failure for each valid certificate of an old version whose revocation the CA has not confirmed.
    private func revokeCertificates(except key: Sobject) throws -> [CommandFailure] {
        let renewer: Renewer? = fleet.localRenewer(of: site)
        var failures: [CommandFailure] = []
        for old in try validCertificates() where !old.isFor(key) {
            guard let renewer else {
                failures.append(
                    CommandFailure(
                        .issuance, "kmsctl has no ACME account that can revoke the certificate with \(old.summary)",
                        remedy: RenewalJob.revocationRemedy(for: old, ofKey: site.key)))
                continue
            }
            do {
                if try !renewer.state(ofKey: site.key).isConfirmedRevoked(old) {
                    try renewer.job(forKey: site.key, chain, orders: false).revoke(
                        old, reason: RenewalState.keyCompromise)
                    isChanged = true
                }
                revokedSerials.append(old.serial)
            } catch var failure as CommandFailure {
                failure.message = "the certificate with \(old.summary), is not revoked: \(failure.message)"
                failures.append(failure)
            }
        }
        return failures
    }

    private func validCertificates() throws -> [CertificateChain] {
        var seen: Set<String> = []
        return try fleet.kms().allChains(ofKey: site.key).filter {
            $0.expiry > Timestamp.now.seconds && !$0.isSelfSigned && seen.insert($0.fingerprint).inserted
        }
    }
}
