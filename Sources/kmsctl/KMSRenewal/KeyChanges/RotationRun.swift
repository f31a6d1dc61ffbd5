// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel

/// Takes the steps of `RotationNeed` for one site. `Renewal` orders the certificate.
package final class RotationRun {
    package private(set) var facts: RotationFacts
    /// The IDs of the versions that this run has revoked.
    package private(set) var revokedKeys: [String] = []
    package private(set) var isChanged: Bool = false
    private let connect: Connect
    /// Nil unless this machine is the site's renewer.
    private let renewer: (any SiteRenewer)?
    private let caller: RotationNeed.Caller
    private let now: () -> Int64
    private var history: KeyHistory
    private var theft: String?
    private let alwaysRetires: Bool

    private var key: String { facts.site.key }

    /// - Parameters:
    ///   - history: if the caller has read it. Only a retirement relies on that copy.
    ///   - alwaysRetires: whether replaced versions are also retired if the key has no renewer.
    package init(
        _ site: StoredSite, history: KeyHistory? = nil, for caller: RotationNeed.Caller, renewer: (any SiteRenewer)?,
        alwaysRetires: Bool = false, now: @escaping () -> Int64, connect: @escaping Connect
    ) throws {
        self.connect = connect
        self.renewer = renewer
        self.caller = caller
        self.now = now
        self.alwaysRetires = alwaysRetires
        self.history = try history ?? connect().history(ofKey: site.key)
        facts = try RotationFacts(site, self.history, state: renewer?.state(ofKey: site.key), now: now())
    }

    /// Records that a version and all earlier ones are stolen. From then on, the renewer finishes the procedure.
    package func confirmTheft(through index: Int) throws {
        let digests = facts.versions.prefix(index + 1).map(\.digest)
        // Each version has its own mark, because a restored KMS can lack the later ones.
        for digest in digests.reversed() { try renewer?.state(ofKey: key).confirmStolen(publicKey: digest) }
        theft = digests.last
    }

    /// Takes steps until the next one is up to the CA, the servers or an operator, and returns that one.
    package func advance() throws -> RotationNeed {
        switch try next() {
        case .generate:
            try whileLocked(generate)
            return try next(rereading: true)
        case .revoke:
            // The renewer and a command can both be at this step.
            let need = try next(rereading: true)
            guard case .revoke(let keys, let certificates) = need else { return need }
            do {
                try revoke(keys, certificates)
            } catch {
                // Status must see the steps that did succeed.
                _ = try? next(rereading: true)
                throw error
            }
            return try next(rereading: true, for: .timer)
        case .retire(let due):
            for (version, time) in due { try connect().retire(version.key, at: time) }
            return .nothing
        case let need:
            return need
        }
    }

    /// Reads the chain and the reports again, and the versions if they are known to have changed.
    package func next(rereading: Bool = false, for other: RotationNeed.Caller? = nil) throws -> RotationNeed {
        let kms = try connect()
        let site = try kms.current(facts.site)
        if rereading || !history.versions.contains(where: site.chain.isFor) {
            history = try kms.history(ofKey: site.key)
        }
        facts = try RotationFacts(site, history, state: renewer?.state(ofKey: key), theft: theft, now: now())
        if alwaysRetires { facts.retires = true }
        // A folder forgets a certificate before its key is due.
        if kms.chainFolder != nil { facts.retires = false }
        if let renewer { facts.syncWait = renewer.syncWait }
        guard RotationNeed.of(facts, for: other ?? caller).dependsOnReports else {
            return .of(facts, for: other ?? caller)
        }
        do {
            try facts.readReports(from: kms, for: caller)
        } catch let failure as CommandFailure where failure.isRefusal && alwaysRetires {
            // The credential of `cert renew` need not belong to a group with web servers.
        }
        return .of(facts, for: other ?? caller)
    }

    private func whileLocked(_ body: () throws -> Void) throws {
        guard let renewer else { return try body() }
        try renewer.state(ofKey: key).whileLocked(body)
    }

    private func generate() throws {
        guard case .generate = try next(rereading: true), let stolen = facts.stolen.last?.digest else { return }
        // Other machines learn of the theft from the record.
        try connect().updateRecord(ofKey: key) { record, _ in
            guard record.compromise?.publicKey != stolen else { return }
            record.compromise = SiteRecord.Compromise(publicKey: stolen, time: now())
        }
        _ = try replaceKey(as: nil)
        isChanged = true
    }

    /// - Parameter type: nil for the key's own, or the default after an imported key.
    package func replaceKey(as type: TLSKeyType?) throws -> Sobject {
        let kms = try connect()
        guard type == nil, renewer?.keepsKeyType != true else { return try kms.replace(key: key, as: type) }
        let rule = KeyTypeRule(replacing: try kms.successor(ofKey: key) ?? kms.key(key), in: kms)
        return try kms.replace(key: key, as: rule.typeAfterImport(ofKey: key, facts.site.record))
    }

    /// Continues after a refusal, because every stopped version and every revoked certificate matters.
    private func revoke(_ keys: [Sobject], _ certificates: [CertificateChain]) throws {
        // A key can revoke any account's certificate, but only while it signs. The accounts can still try afterwards.
        let certificates = certificates.filter { !revokeWithOwnKey($0) }
        let result = try connect().stop(stolen: keys)
        revokedKeys += result.changed.map(\.target.id)
        if !revokedKeys.isEmpty { isChanged = true }
        let failures = result.failed.map(\.failure) + (try certificates.compactMap(revoke))
        guard var failure = failures.first else { return }
        for other in failures.dropFirst() { Output.note(other.sentence) }
        let done = result.failed.isEmpty ? " and the old key is revoked" : ""
        failure.message = "the new certificate is stored\(done), but \(failure.message)"
        throw failure
    }

    private func revokeWithOwnKey(_ certificate: CertificateChain) -> Bool {
        guard let job = try? job(for: certificate), job.revokeWithOwnKey(certificate) else { return false }
        isChanged = true
        return true
    }

    /// The site may have changed its CA since this certificate.
    private func job(for certificate: CertificateChain) throws -> RenewalJob? {
        var chain = certificate
        if chain.notes.site?.acmeServer == nil { chain.notes.site = facts.site.record }
        return try renewer?.job(forKey: key, chain, orders: false)
    }

    private func revoke(_ certificate: CertificateChain) throws -> CommandFailure? {
        do {
            try job(for: certificate)?.revoke(certificate, reason: RenewalState.keyCompromise)
            isChanged = true
            return nil
        } catch var failure as CommandFailure {
            if failure.cause == .refusedRevocation { try renewer?.state(ofKey: key).markRefused(certificate) }
            failure.message = "the certificate with \(certificate.summary), is not revoked: \(failure.message)"
            return failure
        }
    }
}
