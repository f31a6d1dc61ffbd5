// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSSupport
import OpenSSLCrypto

/// What each site of a renewer needs. One listing and the local state show that, so an idle site costs no request.
package struct RenewerPlan {
    package struct Task {
        package let site: StoredSite
        package let key: Sobject?
        package let job: Result<RenewalJob, any Error>
        package let record: RenewalState.Record
        let need: RenewalNeed
        package let result: RenewalResult?
        /// Nil if the listing lacks the key.
        package let history: KeyHistory?

        /// What the listing shows of a replacement of the site's key.
        package func rotation(_ renewer: Renewer) throws -> RotationFacts? {
            guard let history else { return nil }
            var facts = try RotationFacts(site, history, state: renewer.state(ofKey: site.key), now: renewer.rules.now)
            facts.retirementFailure = record.failedRetirement
            if renewer.chainFolder != nil { facts.retires = false }
            return facts
        }

        /// Fails with what is known to stop the site's renewal, without asking the CA.
        func checkRecord(_ kms: any KeyManager) throws {
            _ = try job.get()
            if need == .blocked { _ = try kms.signingKey(site.key) }
            if let problem = result?.problem(ofSite: site.key.shellWord) { throw problem }
        }

        /// An order that has failed before may again take long, so it follows the others.
        fileprivate var rank: (urgency: Int, lastCheck: Int64, expiry: Int64) {
            switch need {
            case .order, .blocked: (result?.failedStep == .order ? 1 : 0, 0, site.chain.expiry)
            case .askCA: (2, record.checked?.time ?? 0, site.chain.expiry)
            case .nothing: (3, 0, site.chain.expiry)
            }
        }
    }

    /// The most urgent is first.
    package let tasks: [Task]
    package let damaged: [(key: String, failure: CommandFailure)]

    /// - Parameter selection: keys or server names; empty for all sites.
    package init(_ renewer: Renewer, selection: [String] = [], isForced: Bool = false) throws {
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
        var histories = kms.chainFolder == nil ? kms.histories(ofKeys: own.map(\.key), among: objects) : [:]
        // A folder's history costs requests, and only a theft needs it.
        for site in own where kms.chainFolder != nil {
            let isStolen = try renewer.state(ofKey: site.key).isConfirmedStolen(publicKey: site.chain.publicKeyDigest)
            if isStolen || site.record?.compromise != nil { histories[site.key] = try kms.history(ofKey: site.key) }
        }
        tasks = try own.map {
            try Self.task(for: $0, key: keys[$0.key], histories[$0.key], renewer, isForced: isForced)
        }
        .sorted { $0.rank < $1.rank }
        damaged = contents.damaged.filter { selection.isEmpty || selection.contains($0.key) }
    }

    private static func task(
        for site: StoredSite, key: Sobject?, _ history: KeyHistory?, _ renewer: Renewer, isForced: Bool
    ) throws -> Task {
        let state = try renewer.state(ofKey: site.key)
        let record = state.read()
        let chain = site.chain
        var keys = KeyVersions(newest: key?.publicKeyInfo)
        // Only a run looks up an older version.
        keys.canSign[chain.publicKeyInfo] = true
        keys.canSign[keys.newest ?? []] = key?.canSign
        var facts = RenewalNeed.Facts(
            chain, keys: keys, history: [], wanted: site.record?.wantedNames?.map(AlternativeName.init(text:)) ?? [],
            server: renewer.server(of: site.record), state, record, now: renewer.rules.now)
        facts.isForced = isForced
        let job = Result { try renewer.job(forKey: site.key, chain) }
        let result = try? job.get().lastResult(in: record)
        return Task(site: site, key: key, job: job, record: record, need: .of(facts), result: result, history: history)
    }
}
