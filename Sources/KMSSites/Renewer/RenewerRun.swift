// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel

/// One run of `kmsctl renewer run` for one group.
///
/// A listing and the local state show which sites need a `Renewal`, so an idle site costs no request.
package struct RenewerRun {
    package struct Outcome {
        package enum Event {
            case unchanged, renewed
            /// The order waits until these web servers have synced.
            case waiting([String])
            case failed(CommandFailure)
        }

        package let key: String
        package var chain: CertificateChain?
        package var event: Event
        /// Why the last order failed, while the next one waits.
        var earlierFailure: String?

        package var title: String { chain?.names.first?.text ?? key }

        package var failure: CommandFailure? { if case .failed(let failure) = event { failure } else { nil } }
    }

    /// What a site needs, the most urgent first.
    private enum Need: Int {
        case order
        /// Its last order failed, and this one may again take long.
        case retry
        /// The CA may have new renewal information.
        case advice
        case nothing
    }

    private struct Task {
        let site: StoredSite
        let need: Need
        let lastCheck: Int64
    }

    private let renewer: Renewer
    /// Keys or server names; empty for all sites.
    private let selection: [String]
    private let isForced: Bool
    /// Whether the CA failed to respond, so that routine checks would only wait for it.
    private var unreachableCAs: Set<String> = []

    package init(_ renewer: Renewer, sites: [String], isForced: Bool) {
        self.renewer = renewer
        selection = sites
        self.isForced = isForced
    }

    /// - Parameter onResult: gets each site as soon as it is done.
    package mutating func run(onResult: (Outcome) throws -> Void) throws -> [Outcome] {
        let kms: any KeyManager = try renewer.session.get()
        var outcomes: [Outcome] = []
        do {
            let objects: [Sobject] = try kms.inventory()
            let contents: GroupContents = try GroupContents(kms, objects: objects)
            try checkRecord(contents.renewer(ofGroup: renewer.settings.groupID))
            let tasks: [Task] = try tasks(contents, objects)
            // Each site gets its advice within about four hours.
            var checks: Int = max(10, tasks.count / 48)
            for task in tasks {
                if task.need == .advice { checks -= 1 }
                let asksCA: Bool = checks >= 0 && !unreachableCAs.contains(renewer.server(of: task.site.record))
                let isIdle: Bool = task.need == .nothing || (task.need == .advice && !asksCA)
                let outcome: Outcome =
                    isIdle
                    ? Outcome(key: task.site.key, chain: task.site.chain, event: .unchanged) : try renew(task.site)
                outcomes.append(outcome)
                try onResult(outcome)
            }
            for (key, failure) in contents.damaged where selection.isEmpty || selection.contains(key) {
                let outcome: Outcome = Outcome(key: key, event: .failed(failure))
                outcomes.append(outcome)
                try onResult(outcome)
            }
        } catch let failure as CommandFailure where !failure.endsRun {
            try? report(outcomes, problem: failure.message)
            throw failure
        }
        // A report replaces the last one, so it must have every site.
        if selection.isEmpty { try report(outcomes, problem: nil) }
        return outcomes
    }

    private func checkRecord(_ record: RenewerRecord?) throws {
        guard record?.thumbprint != renewer.settings.account else { return }
        throw CommandFailure(
            .refused,
            "the KMS does not name this machine's ACME account as the renewer of \"\(renewer.settings.group)\"",
            remedy: "Run `kmsctl renewer setup --group \(renewer.settings.group.shellWord)` again.")
    }

    private func tasks(_ contents: GroupContents, _ objects: [Sobject]) throws -> [Task] {
        let keys: [String?: Sobject] = Dictionary(objects.filter(\.isPrivateKey).map { ($0.name, $0) }) { a, _ in a }
        let chosen: [StoredSite] = selection.isEmpty ? contents.sites : selection.flatMap(contents.sites(named:))
        var seen: Set<String> = []
        let own: [StoredSite] = chosen.filter {
            $0.record?.renewal == .renewer && $0.groupID == renewer.settings.groupID && seen.insert($0.key).inserted
        }
        return try own.map { try task(for: $0, key: keys[$0.key]) }.sorted {
            ($0.need.rawValue, $0.lastCheck, $0.site.chain.expiry) < (
                $1.need.rawValue, $1.lastCheck, $1.site.chain.expiry
            )
        }
    }

    private func task(for site: StoredSite, key: Sobject?) throws -> Task {
        let state: RenewalState = try renewer.state(ofKey: site.key)
        let record: RenewalState.Record = state.read()
        let chain: CertificateChain = site.chain
        let now: Int64 = Timestamp.now.seconds
        let check: RenewalState.Check? = record.certificate == chain.fingerprint ? record.checked : nil
        let hasNewKey: Bool = try key.map { try !chain.isFor($0) && $0.publicKeyDigest() != check?.publicKey } ?? true
        let isDue: Bool = record.renewalTime(of: chain, at: renewer.server(of: site.record)) <= now
        let needsOrder: Bool =
            isForced || isDue || hasNewKey || key?.canSign == false || chain.awaitsCertificate || state.isRevoked(chain)
        if needsOrder { return Task(site: site, need: record.lastFailure == nil ? .order : .retry, lastCheck: 0) }
        let interval: Int64 = min(6 * 3_600, (chain.expiry - chain.validity.lowerBound) / 24)
        let isChecked: Bool = check.map { (now - max(interval, 0)...now).contains($0.time) } ?? false
        return Task(site: site, need: isChecked ? .nothing : .advice, lastCheck: check?.time ?? 0)
    }

    private mutating func renew(_ site: StoredSite) throws -> Outcome {
        var options: Renewal.Options = Renewal.Options()
        options.isForced = isForced
        var outcome: Outcome = Outcome(key: site.key, chain: site.chain, event: .unchanged)
        do {
            try renewer.withRenewal(ofKey: site.key, options, waitsForServers: true) { renewal in
                defer { if renewal.advice.outage != nil { unreachableCAs.insert(renewal.server) } }
                if try renewal.run() { outcome.event = .renewed }
                outcome.chain = renewal.current
            }
        } catch let wait as ServersNotReady {
            outcome.event = .waiting(wait.servers)
        } catch {
            let failure: CommandFailure = CommandFailure(error)
            if failure.endsRun { throw failure }
            outcome.event = .failed(failure)
            outcome.earlierFailure = try renewer.state(ofKey: site.key).read().lastFailure
        }
        return outcome
    }

    private func report(_ outcomes: [Outcome], problem: String?) throws {
        var report: ServerReport = ServerReport(.renewer)
        report.problem = problem.map(ServerReport.bounded)
        let ordered: [Outcome] = outcomes.filter { $0.failure != nil } + outcomes.filter { $0.failure == nil }
        report.sites = ordered.prefix(ServerReport.maxSites).map { outcome in
            var cause: String? = outcome.failure.map {
                $0.code == .issuance ? outcome.earlierFailure ?? $0.message : $0.message
            }
            if case .waiting(let servers) = outcome.event { cause = "the order waits for \(Output.firstFew(servers))" }
            return ServerReport.Site(
                key: outcome.key, name: outcome.title, chain: outcome.chain,
                state: outcome.failure == nil ? "ok" : "failed", isFailure: outcome.failure != nil, cause: cause)
        }
        try renewer.session.get().send(report)
    }
}

extension CertificateChain {
    /// Whether its site still lacks its first certificate, or a name.
    var awaitsCertificate: Bool { isPlaceholder || notes.site?.wantedNames != nil }
}
