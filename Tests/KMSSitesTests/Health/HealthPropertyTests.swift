// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSChains
import KMSFleet
import KMSHealth
import KMSServing
import Testing

/// Properties of the pure rules, with seeded facts.
struct HealthPropertyTests {
    private typealias Chance = SyncPropertyTests.Chance
    private typealias Problem = (inout AllFacts) -> Void

    private let now: Int64 = 1_800_000_000
    private let day: Int64 = 86_400
    private let cause = CommandFailure(.input, "a cause")
    private let outage = CommandFailure(.unreachable, "an outage")

    private var owners: [EndDate.Owner] {
        [
            .kmsCertificate(endpoint: "kms"), .caCertificate(endpoint: "kms"), .clientCertificate(endpoint: "kms"),
            .credential(endpoint: "kms", remedy: nil), .key(name: "www"), .intermediate(site: "www"),
        ]
    }

    private var healthy: AllFacts { MachineRulesTests.healthy }

    private func problem(_ chance: inout Chance) -> Problem {
        let flag = Bool.random(using: &chance)
        let node = Int.random(in: 0...3, using: &chance)
        let since = now - (1 << Int64.random(in: 5...17, using: &chance))
        let end = now + Int64.random(in: -day...60 * day, using: &chance)
        let owner = owners[Int.random(in: owners.indices, using: &chance)]
        let all: [Problem] = [
            { $0.servers.append(Finding(.startFails, cause)) },
            { $0.missingModule = ("nginx.conf", "") },
            { $0.changedSettings = ChangedSettings(file: "settings", mayHaveNewCredential: false) },
            { $0.unreadableTokenFiles.append(("token", "nobody")) },
            { $0.staplingFiles.append(("response", "www.pem", flag, true)) },
            { $0.endDates.append(EndDate(of: owner, end: end, neededUntil: flag ? end + day : nil)) },
            { $0.loginLimits.append(cause) },
            { $0.secondKMSs[0][node].state = .failed(node == 2 ? cause : outage) },
            { $0.outageStarts.merge([flag ? "ca" : "node\(node)": since], uniquingKeysWith: min) },
            { $0.caOutages.append(CAOutage(url: "ca", cause: outage, isTemporary: flag)) },
            { $0.renewalObstacles.append(("www", cause)) },
            { $0.renewalAdvice += (0..<40).map { (nil, CommandFailure(.input, "advice \($0)")) } },
            { $0.disabledUnits.append(flag ? "nginx" : "kmsd") },
            { $0.failedRuns.append(FailedRun(command: "sync", cause: "a cause", since: since, mayBeOver: flag)) },
            { $0.fullDirectories.append("/etc") },
            { $0.failedProbes.append(flag ? cause : outage) },
        ]
        return all[Int.random(in: all.indices, using: &chance)]
    }

    private func verdicts(_ findings: [Finding]) -> [Finding.Level] {
        Finding.Question.allCases.map { question in
            findings.filter { $0.question == question }.map(\.level).max() ?? .ok
        }
    }

    @Test func aFurtherProblemNeverImprovesAVerdict() {
        for seed: UInt64 in 1...200 {
            var chance = Chance(state: seed)
            var facts = healthy
            for _ in 0..<8 {
                let before = verdicts(facts.findings(at: now))
                problem(&chance)(&facts)
                let after = verdicts(facts.findings(at: now))
                let later = verdicts(facts.findings(at: now + day))
                #expect(
                    zip(before, after).allSatisfy { $0 <= $1 } && zip(after, later).allSatisfy { $0 <= $1 },
                    "seed \(seed)")
            }
        }
    }

    /// Something that lives for less than four days gets a quarter of its lifetime instead of a day.
    @Test func whatEndsTomorrowFailsToday() {
        var chance = Chance(state: 1)
        for _ in 0..<200 {
            let end = now + Int64.random(in: -day..<day, using: &chance)
            let lifetime = 4 * day << Int64.random(in: 0...9, using: &chance)
            for owner in owners {
                var facts = healthy
                facts.endDates = [
                    EndDate(of: owner, start: Bool.random(using: &chance) ? end - lifetime : nil, end: end)
                ]
                #expect(facts.findings(at: now).hasFailure)
                facts.endDates = [EndDate(of: owner, start: end - lifetime, end: end)]
                #expect(!facts.findings(at: end - lifetime / 3).hasFailure)
            }
        }
    }

    @Test func aServersFailureIsAlsoTheFleets() throws {
        for seed: UInt64 in 1...200 {
            var chance = Chance(state: seed)
            var facts = healthy
            for _ in 0..<Int.random(in: 0...3, using: &chance) { problem(&chance)(&facts) }
            try expectSameVerdictInFleet(facts.findings(at: now))
        }
        for kind in FindingKind.allCases { try expectSameVerdictInFleet([Finding(kind, of: "www", "a detail")]) }
    }

    private func expectSameVerdictInFleet(_ own: [Finding]) throws {
        for role in [ServerReport.Role.server, .renewer] {
            var report = ServerReport(role, host: "host", version: "1")
            report.setFindings(own)
            #expect(try fleetFindings(report).hasFailure == own.hasFailure)

        }
    }

    private func fleetFindings(_ report: ServerReport) throws -> [Finding] {
        let received = try JSONDecoder().decode(ServerReport.self, from: JSONEncoder().encode(report))
        let clock = FleetClock(now: now)
        var ledger = ReportLedger()
        try ledger.add(received.checked { _ in false }, of: "app", at: clock)
        var inventory = FleetInventory()
        inventory.apps = [
            .init(id: "app", name: "app", role: report.role, groups: ["web"], managedGroups: ["web"], createdAt: 0)
        ]
        let table = FleetJudgement(FleetView(inventory, reports: ledger.reports, visibleGroups: nil, clock: clock))
            .table
        return table.servers.flatMap { FleetRules.findings(of: $0, at: now) }
    }

    @Test(arguments: [
        ("unused", true, true), ("overdue", false, true), ("future", true, true), ("outdated", false, false),
    ])
    func aReleasedServersState(state: String, isFailure: Bool, fails: Bool) throws {
        var report = ServerReport(.server, host: "host", version: "0.3.0")
        report.sites = [.init(key: "www", name: "www", state: state, isFailure: isFailure)]
        #expect(try fleetFindings(report).hasFailure == fails)
    }
}
