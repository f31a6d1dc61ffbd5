// SPDX-License-Identifier: Apache-2.0
import KMSFleet

/// Decides when the operator gets a message. It is a pure function of the findings, the time and what it has decided before.
///
/// A failure that hurts clients is announced immediately, and any other once it has lasted for the `Grace`. A failure that
/// stays, or keeps coming and going, is announced once a day.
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

    /// The history of one alert.
    package struct Failure: Codable, Equatable {
        package var place: Alert.Place?
        /// When it began, or last returned.
        package var since: Int64
        var endedAt: Int64?
        var announcedAt: Int64?
        var hurtsClients: Bool = false
        /// How often it has come back without a long pause.
        var returns: Int?

        /// Whether the operator was told of it, and it has not ended.
        var isOpen: Bool { endedAt == nil && announcedAt != nil }

        /// A time from a clock that was fast counts as long ago.
        func wasAnnounced(inDayBefore now: Int64) -> Bool {
            guard let announcedAt else { return false }
            return (now - 86_399...now).contains(announcedAt)
        }

        func isDue(at now: Int64) -> Bool {
            guard let announcedAt else { return hurtsClients || Grace.isOver(since: since, at: now) }
            guard wasAnnounced(inDayBefore: now) else { return true }
            // An outage that has returned, and has stayed for an hour, no longer comes and goes.
            return hurtsClients && announcedAt < since && since <= now - 3_600
        }
    }

    /// What the operator believes after the last message.
    enum Belief: String, Codable { case allIsWell, somethingFails, sitesAreDown }

    /// By the IDs of their alerts.
    package var failures: [String: Failure] = [:]
    var belief: Belief = .allIsWell

    /// How many returns of a failure that hurts clients are announced at once. The last message has said "recovered",
    /// and the cause can be another one.
    private static var announcedReturns: Int { 3 }

    package init() {}

    /// Returns what to tell, and remembers it as told.
    package mutating func announce(_ findings: [Finding], at now: Int64) -> Verdict {
        let alerts = Alert.all(in: findings)
        for (id, alert) in alerts { record(alert, as: id, at: now) }
        // A message about a member has announced its group too.
        for (id, alert) in alerts where failures[alert.groupID]?.announcedAt == nil && alerts[alert.groupID] != nil {
            let time = failures[id]?.announcedAt
            failures[alert.groupID]?.announcedAt = time
        }
        recordEnds(besides: alerts, among: findings, at: now)

        let current = failures.filter { alerts[$0.key]?.isFailure == true }
        let due = current.filter { $0.value.isDue(at: now) }.keys
        let known = current.filter { $0.value.announcedAt != nil }.keys
        let isOutageOver = belief == .sitesAreDown && !areSitesDown
        if !due.isEmpty || (isOutageOver && !known.isEmpty) {
            // Each message is also the daily reminder of the known failures.
            for id in Set(due).union(known) { failures[id]?.announcedAt = now }
            belief = areSitesDown ? .sitesAreDown : .somethingFails
            return .failure
        }
        if failures.values.contains(where: \.isOpen) { return .stillFailing }
        guard belief != .allIsWell else { return .ok }
        belief = .allIsWell
        return .recovered
    }

    private var areSitesDown: Bool { failures.values.contains { $0.isOpen && $0.hurtsClients } }

    private mutating func record(_ alert: Alert, as id: String, at now: Int64) {
        var failure = failures[id] ?? Failure(since: now)
        if let endedAt = failure.endedAt {
            failure.returns = Grace.isOver(since: endedAt, at: now) ? 0 : min(failure.returns ?? 0, 100) + 1
            let isNewOutage = alert.hurtsClients && failure.returns ?? 0 <= Self.announcedReturns
            if isNewOutage || !failure.wasAnnounced(inDayBefore: now) { failure.announcedAt = nil }
            failure.since = now
            failure.endedAt = nil
        }
        failure.place = alert.place
        failure.hurtsClients = alert.hurtsClients
        failure.since = min(failure.since, now)
        failures[id] = failure
    }

    /// A failure has ended only if the check could have seen it. It is forgotten a day after its last message.
    private mutating func recordEnds(besides alerts: [String: Alert], among findings: [Finding], at now: Int64) {
        let pending = findings.filter(\.isPending)
        let sawNothing = pending.contains(where: \.subjects.isEmpty)
        let unseen: Set<Alert.Place?> = Set(
            pending.flatMap { finding in finding.subjects.map { Alert.Place(question: finding.question, subject: $0) } }
        )
        let hasFailure = findings.hasFailure
        for (id, failure) in failures where alerts[id] == nil {
            let isRecent = failure.wasAnnounced(inDayBefore: now)
            // Without a failure, no daily reminder would say why the alarm stays on.
            if sawNothing || unseen.contains(failure.place), isRecent || hasFailure { continue }
            if isRecent {
                failures[id]?.endedAt = failure.endedAt ?? now
            } else {
                failures[id] = nil
            }
        }
    }
}
