// SPDX-License-Identifier: Apache-2.0
import KMSFleet

/// Decides when the operator gets a message. It is a pure function of the findings, the time and what it has decided before.
///
/// A failure that hurts clients is announced immediately, and any other once it has lasted for the `Grace`. A failure that
/// stays, or comes and goes, is announced once a day.
package struct AlarmRule: Codable, Equatable {
    /// The last argument of the alarm command.
    package enum Verdict: String, Sendable {
        case ok
        /// A failure is new, or was last announced a day ago. Or the sites are up again, and another failure remains.
        case failure
        case stillFailing = "still-failing"
        case recovered
        case test

        /// Whether the operator gets a message. The mail command ignores the other verdicts.
        package var isMessage: Bool { self != .ok && self != .stillFailing }
    }

    /// One thing that has failed.
    private struct Failure: Codable, Equatable {
        /// Where a check sees it; nil for a failure that a released version has stored.
        var place: Place?
        /// When it began, or last returned.
        var since: Int64
        var endedAt: Int64?
        var announcedAt: Int64?
        var hurtsClients: Bool = false

        var isOpen: Bool { endedAt == nil && announcedAt != nil }
    }

    /// What the operator believes after the last message.
    private enum Belief: String, Codable { case allIsWell, somethingFails, sitesAreDown }

    private struct Place: Codable, Hashable {
        let question: Finding.Question
        let subject: String?
    }

    /// What this check has found of a failure.
    private struct Sighting {
        let place: Place
        let finding: Finding
        /// The identity of its kind and subject, without the parts. A released version knew only that.
        let whole: String
    }

    /// By their identities: the kind, and the thing that has failed.
    private var failures: [String: Failure] = [:]
    private var belief: Belief = .allIsWell

    private static var day: Int64 { 86_400 }
    /// A failure that has returned and hurts clients for this long no longer comes and goes.
    private static var relapseSeconds: Int64 { 3_600 }

    package init() {}

    /// - Parameter announced: the identities that a released version has announced, with the time of their end.
    init(announced: [String: Int64?], at time: Int64) {
        failures = announced.mapValues { Failure(since: time, endedAt: $0, announcedAt: time) }
        if !announced.isEmpty { belief = .somethingFails }
    }

    /// Returns what to tell, and remembers it as told.
    package mutating func announce(_ findings: [Finding], at now: Int64) -> Verdict {
        let sightings = Self.sightings(in: findings)
        record(sightings, at: now)
        recordEnds(besides: sightings, among: findings, at: now)
        let failing = sightings.filter { $0.value.finding.level == .failure }.keys
        let due = Set(failing.filter { isDue($0, at: now) })
        // Each message also counts as the daily reminder of the known failures.
        let named = failing.filter { due.contains($0) || failures[$0]?.announcedAt != nil }
        let isOutageOver = belief == .sitesAreDown && !areSitesDown
        if !due.isEmpty || (isOutageOver && !named.isEmpty) {
            for identity in named { failures[identity]?.announcedAt = now }
            belief = areSitesDown ? .sitesAreDown : .somethingFails
            return .failure
        }
        if failures.values.contains(where: \.isOpen) { return .stillFailing }
        defer { belief = .allIsWell }
        return belief == .allIsWell ? .ok : .recovered
    }

    private var areSitesDown: Bool { failures.values.contains { $0.isOpen && $0.hurtsClients } }

    private func isDue(_ identity: String, at now: Int64) -> Bool {
        guard let failure = failures[identity] else { return false }
        guard let announcedAt = failure.announcedAt else {
            return failure.hurtsClients || Grace.isOver(since: failure.since, at: now)
        }
        guard Self.isWithinDay(announcedAt, of: now) else { return true }
        let hasReturned = announcedAt < failure.since
        return failure.hurtsClients && hasReturned && failure.since <= now - Self.relapseSeconds
    }

    /// A time from a clock that was fast counts as long ago.
    private static func isWithinDay(_ time: Int64, of now: Int64) -> Bool { (now - day + 1...now).contains(time) }

    // MARK: Beginnings and ends

    private mutating func record(_ sightings: [String: Sighting], at now: Int64) {
        let released = failures.filter { $0.value.place == nil }
        for (identity, sighting) in sightings {
            var failure = failures[identity] ?? released[sighting.whole] ?? Failure(since: now)
            if let endedAt = failure.endedAt {
                let isNewOutage = sighting.finding.harm != nil && Grace.isOver(since: endedAt, at: now)
                let isKnown = failure.announcedAt.map { Self.isWithinDay($0, of: now) } == true && !isNewOutage
                failure = Failure(since: now, announcedAt: isKnown ? failure.announcedAt : nil)
            }
            failure.place = sighting.place
            failure.hurtsClients = sighting.finding.harm != nil
            failure.since = min(failure.since, now)
            failures[identity] = failure
        }
        // A whole needs no message of its own after one of its parts has had one.
        for (identity, sighting) in sightings where failures[sighting.whole]?.announcedAt == nil {
            guard sightings[sighting.whole] != nil, let time = failures[identity]?.announcedAt else { continue }
            failures[sighting.whole]?.announcedAt = time
        }
    }

    /// A failure has ended only if the check could have seen it.
    private mutating func recordEnds(besides sightings: [String: Sighting], among findings: [Finding], at now: Int64) {
        let pending = findings.filter(\.isPending)
        let isBlind = pending.contains(where: \.subjects.isEmpty)
        let unseen = Set(
            pending.flatMap { finding in finding.subjects.map { Place(question: finding.question, subject: $0) } })
        let hasFailure = findings.hasFailure
        for (identity, failure) in failures where sightings[identity] == nil {
            let isRecent = failure.announcedAt.map { Self.isWithinDay($0, of: now) } == true
            let isHidden = isBlind || failure.place.map(unseen.contains) == true
            // Without a failure, no daily reminder would say why the alarm stays on.
            if isHidden, isRecent || hasFailure { continue }
            if isRecent {
                failures[identity]?.endedAt = failure.endedAt ?? now
            } else {
                failures[identity] = nil
            }
        }
    }

    // MARK: Identities

    /// A warning counts as the failure that it will become, so that the grace does not begin a second time.
    private static func sightings(in findings: [Finding]) -> [String: Sighting] {
        var sightings: [String: Sighting] = [:]
        // The alarm that is about to be sent shows whether the command works again.
        for finding in findings.worstFirst.reversed() where finding.kind != .alarmFailed {
            guard let kind = failureKind(of: finding) else { continue }
            for subject in finding.subjects.isEmpty ? [nil] : finding.subjects.map(Optional.some) {
                var single = finding
                single.subjects = [subject].compactMap(\.self)
                let whole = ([kind] + single.subjects).joined(separator: " ")
                var identities = single.failedThings.map { "\(kind) \($0)" }
                // A failure lasts even if its text changes with each check.
                if finding.level == .failure { identities.append(whole) }
                let place = Place(question: finding.question, subject: subject)
                for identity in identities {
                    sightings[identity] = Sighting(place: place, finding: single, whole: whole)
                }
            }
        }
        return sightings
    }

    private static func failureKind(of finding: Finding) -> String? {
        guard finding.level == .failure else { return finding.kind?.whenLasting?.name }
        if let kind = finding.kind { return kind.name }
        return finding.code ?? finding.question.rawValue
    }
}
