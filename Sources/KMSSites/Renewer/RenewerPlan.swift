// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet

/// What each site of a renewer needs. One listing and the local state show that, so an idle site costs no request.
struct RenewerPlan {
    struct Task {
        let site: StoredSite
        let key: Sobject?
        let job: Result<RenewalJob, any Error>
        let record: RenewalState.Record
        let need: RenewalNeed
        let proof: RenewalProof?

        /// Fails with what is known to stop the site's renewal, without asking the CA.
        func checkRecord(_ kms: any KeyManager) throws {
            _ = try job.get()
            if need == .blocked { _ = try kms.signingKey(site.key) }
            if let cause = record.lastFailure {
                throw CommandFailure(
                    .issuance, cause, remedy: "Fix that, and run `kmsctl site renew \(site.key.shellWord)`.")
            }
            if let problem = proof?.problem(ofKey: site.key) { throw problem }
        }

        /// An order that has failed before may again take long, so it follows the others.
        fileprivate var rank: (urgency: Int, lastCheck: Int64, expiry: Int64) {
            switch need {
            case .order, .blocked: (record.lastFailure == nil ? 0 : 1, 0, site.chain.expiry)
            case .askCA: (2, record.checked?.time ?? 0, site.chain.expiry)
            case .nothing: (3, 0, site.chain.expiry)
            }
        }
    }

    /// The most urgent is first.
    let tasks: [Task]
    let damaged: [(key: String, failure: CommandFailure)]

    /// - Parameter selection: keys or server names; empty for all sites.
    init(_ renewer: Renewer, selection: [String] = [], isForced: Bool = false) throws {
        let settings = renewer.settings
        let kms = try renewer.session.get()
        let objects = try kms.inventory()
        let contents = try GroupContents(kms, objects: objects)
        guard contents.renewer(ofGroup: settings.groupID)?.thumbprint == settings.account else {
            throw CommandFailure(
                .refused, "the KMS does not name this machine's ACME account as the renewer of \"\(settings.group)\"",
                remedy: "Run `kmsctl renewer setup --group \(settings.group.shellWord)` again.")
        }
        let keys = Dictionary(objects.filter(\.isPrivateKey).map { ($0.name, $0) }) { _, last in last }
        let chosen = selection.isEmpty ? contents.sites : selection.flatMap(contents.sites(named:))
        var seen: Set<String> = []
        let own = chosen.filter {
            $0.record?.renewal == .renewer && $0.groupID == settings.groupID && seen.insert($0.key).inserted
        }
        tasks = try own.map { try Self.task(for: $0, key: keys[$0.key], renewer, isForced: isForced) }
            .sorted { $0.rank < $1.rank }
        damaged = contents.damaged.filter { selection.isEmpty || selection.contains($0.key) }
    }

    private static func task(for site: StoredSite, key: Sobject?, _ renewer: Renewer, isForced: Bool) throws -> Task {
        let state = try renewer.state(ofKey: site.key)
        let record = state.read()
        let chain = site.chain
        let now = renewer.rules.now
        let check = record.certificate == chain.fingerprint ? record.checked : nil
        var facts = RenewalNeed.Facts(now: now)
        facts.isForced = isForced
        facts.keyCanSign = key?.canSign == true
        facts.isRevoked = state.isRevoked(chain)
        facts.lacksNames = site.record?.wantedNames != nil
        if let key, !chain.isFor(key) { facts.hasUncertifiedKey = try key.publicKeyDigest() != check?.publicKey }
        if !chain.isPlaceholder {
            facts.renewalTime = record.renewalTime(of: chain, at: renewer.server(of: site.record), now: now)
        }
        let interval = min(6 * 3_600, max(0, chain.expiry - chain.validity.lowerBound) / 24)
        facts.hasStaleAdvice = check.map { !(now - interval...now).contains($0.time) } ?? true
        let job = Result { try renewer.job(forKey: site.key, chain) }
        let proof = try? job.get().proof(for: chain.siteNames, recorded: record.proof)
        return Task(site: site, key: key, job: job, record: record, need: .of(facts), proof: proof)
    }
}
