// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSHealth
import KMSRenewal

/// The one judgement of a site. Sync acts on it, and status, check, doctor and the metrics report it.
package struct SiteStatus {
    package typealias Difference = (kind: FindingKind, problem: CommandFailure)

    package let site: InstalledSite
    package let observation: Observation
    package let state: FindingKind
    package let steps: [SiteStep]
    /// The worst is first. Among equals, a cause precedes its effects.
    package private(set) var differences: [Difference]

    /// The worst cause and its remedy; nil if all is well.
    package var problem: CommandFailure? { differences.first?.problem }
    package var severity: Finding.Level { differences.first?.kind.level ?? .ok }
    /// Whether it has a failure of its own, and does not just need a new certificate or key.
    package var isBroken: Bool {
        let needs: [FindingKind] = [.overdue, .unrenewed, .caUnreachable, .formerKey, .stolenKey]
        return differences.contains { $0.kind.level == .failure && !needs.contains($0.kind) }
    }
    /// Whether the server's configuration does not use its files.
    package var isUnused: Bool { if case .nothing = observation.use { true } else { false } }

    /// A block without a host name needs some certificate, but has no clients that would verify it.
    let isCatchAll: Bool

    /// This is a pure function of its arguments.
    package init(_ site: InstalledSite, _ observation: Observation) {
        self.site = site
        self.observation = observation
        steps = observation.steps(for: site)
        isCatchAll = !site.usesKMS && site.hosts.isEmpty && observation.installed?.isSelfSigned == true
        let found = isCatchAll ? [] : SiteRules(site: site, seen: observation, steps: steps).all
        differences = found.sorted { $0.kind.level > $1.kind.level }
        state = differences.first?.kind ?? Self.healthyState(of: site)
        if let attempt = observation.attempts.failure, steps.contains(attempt.step) { add(attempt) }
    }

    private static func healthyState(of site: InstalledSite) -> FindingKind {
        guard site.hasCertificateFile else { return .dynamic }
        return site.usesKMS ? .ok : .keyFile
    }

    /// The next step has failed before, so its cause is what the operator must fix.
    private mutating func add(_ attempt: SyncState.Failure) {
        var cause = CommandFailure(attempt.code, attempt.message, remedy: attempt.remedy)
        guard isBroken, let problem else { return differences.insert((.stepFailed, cause), at: 0) }
        let isRepetition = cause.message.hasSuffix(problem.message)
        cause.message =
            isRepetition ? problem.message : "\(problem.message); sync could not repair that: \(cause.message)"
        differences[0].problem = cause
    }

    /// Whether the next renewal cannot succeed.
    var preventsRenewal: Bool {
        let causes: [FindingKind] = [
            .keyMissing, .keyDisabled, .reverted, .fileUnusable, .caUnreachable, .interrupted, .chainUnusable,
        ]
        return isUnused || differences.contains { causes.contains($0.kind) }
    }

    /// Whether this server's renewer can work on the site.
    package var isRenewable: Bool {
        let isBlocked = (isBroken || isUnused) && preventsRenewal && steps.isEmpty
        return observation.keys != nil && !isBlocked
    }

    /// When that renewer works on it by itself. Only the CA knows whether it wants an early renewal.
    package var renewalTurn: RenewalTask.Turn {
        guard let facts = observation.renewalFacts, isRenewable else { return .never }
        let last = observation.attempts
        if steps.contains(.renew) || facts.hasFailedCheck || last.hasRenewalFailed { return .now }
        return facts.hasStaleAdvice || last.caOutageStart != nil ? .routine : .never
    }

    /// Whether its own files explain why its server would not start.
    var preventsStart: Bool {
        differences.contains { $0.kind.row.question == .restart && $0.kind.level == .failure }
    }

    /// The worst difference for each question that has one.
    package var findings: [Finding] {
        var answered: Set<Finding.Question> = []
        return differences.filter { answered.insert($0.kind.row.question).inserted }
            .map { kind, problem in
                let isNewServer = kind == .nginxStopped && observation.awaitsFirstStart
                return Finding(isNewServer ? .notStarted : kind, of: site.title, problem)
            }
    }
}
