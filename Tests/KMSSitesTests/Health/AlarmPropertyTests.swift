// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSFleet
import KMSHealth
import KMSSites
import Testing

/// From seeded facts of a renewer and two web servers, through rules, reports and the stored state, to the message.
struct AlarmPropertyTests {
    private typealias Chance = SyncPropertyTests.Chance

    private struct World {
        var renewer = AllFacts()
        var servers = [AllFacts(), AllFacts()]
        var silentServers: Set<Int> = []
    }

    private struct Fault {
        let name: String
        var hurtsClients = false
        /// It gets the times of its start and of the check.
        let apply: (inout World, _ start: Int64, _ now: Int64) -> Void
    }

    /// The timer on the renewer.
    private struct Timer {
        var now: Int64 = 1_800_000_000
        /// Each fault, with its start.
        var faults: [(fault: Fault, start: Int64)] = []
        private var state = try? JSONEncoder().encode(AlarmHistory())

        mutating func begin(_ fault: Fault) { faults.append((fault, now + interval)) }
        mutating func end(_ fault: Fault) { faults.removeAll { $0.fault.name == fault.name } }

        /// Returns the verdicts that send a message.
        @discardableResult
        mutating func run(checks: Int) throws -> [AlarmRule.Verdict] {
            var history = try JSONDecoder().decode(AlarmHistory.self, from: #require(state))
            var verdicts: [AlarmRule.Verdict] = []
            for _ in 0..<checks {
                now += interval
                verdicts.append(history.announce(try findings(), at: now))
            }
            state = try JSONEncoder().encode(history)
            return verdicts.filter(\.isMessage)
        }

        private func findings() throws -> [Finding] {
            var world = World()
            for (fault, start) in faults { fault.apply(&world, start, now) }
            var views = MachineViews()
            views.direct = world.renewer.findings(at: now)
            guard world.renewer.failedRenewers.isEmpty else { return views.findings }
            var ledger = ReportLedger()
            var inventory = FleetInventory()
            for (number, facts) in world.servers.enumerated() {
                let name = "web\(number)"
                var report = ServerReport(.server, host: name, version: "1")
                report.setFindings(facts.findings(at: now))
                let age: Int64 = world.silentServers.contains(number) ? 3_600 : 0
                try ledger.add(report.checked { _ in false }, of: name, at: FleetClock(now: now - age))
                inventory.apps.append(
                    .init(id: name, name: name, role: .server, groups: ["web"], managedGroups: [], createdAt: 0))
            }
            let view = FleetView(inventory, reports: ledger.reports, visibleGroups: nil, clock: FleetClock(now: now))
            views.direct += FleetJudgement(view).table.servers.flatMap { FleetRules.findings(of: $0, at: now) }
            return views.findings
        }
    }

    private static let interval: Int64 = 900
    private let checksInGrace = Int(Grace.seconds / interval)

    private static func cause(_ text: String, _ code: CommandFailure.Code = .input) -> CommandFailure {
        CommandFailure(code, text)
    }

    /// None of these keeps a check from seeing another.
    private static var faults: [Fault] {
        var all = [
            Fault(name: "lego") { world, _, _ in world.renewer.renewalObstacles.append((nil, cause("lego is missing")))
            },
            Fault(name: "timer") { world, _, _ in world.renewer.renewalObstacles.append((nil, cause("no timer"))) },
            Fault(name: "CA") { world, start, now in
                world.renewer.caOutages = [CAOutage(url: "ca", cause: cause("503 at \(now)"), isTemporary: true)]
                world.renewer.outageStarts["ca"] = start
            },
        ]
        for site in ["a.test", "b.test"] {
            all.append(
                Fault(name: "order of \(site)") { world, _, now in
                    world.renewer.renewalObstacles.append((site, cause("the token x\(now) was refused")))
                })
        }
        for server in 0..<2 {
            all += [
                Fault(name: "typo on \(server)") { world, _, _ in
                    world.servers[server].servers.append(Finding(.startFails, cause("typo")))
                },
                Fault(name: "port on \(server)") { world, _, _ in world.servers[server].takenAddresses = ["*:8080"] },
                Fault(name: "disk on \(server)") { world, _, _ in world.servers[server].fullDirectories = ["/etc"] },
            ]
            for site in ["a.test", "b.test"] {
                all += [
                    Fault(name: "handshake of \(site) on \(server)", hurtsClients: true) { world, _, now in
                        world.servers[server].servers.append(Finding(.notServed, of: site, "reset at \(now)"))
                    },
                    Fault(name: "expiry of \(site) on \(server)", hurtsClients: true) { world, _, _ in
                        world.servers[server].unloadedCertificates.append((site, 0...1))
                    },
                ]
            }
        }
        return all
    }

    private static var outages: [Fault] {
        [
            Fault(name: "firewall", hurtsClients: true) { world, _, _ in world.silentServers.insert(0) },
            Fault(name: "KMS", hurtsClients: true) { world, _, _ in
                world.renewer = AllFacts()
                world.renewer.failedRenewers = [("kms", cause("no connection", .unreachable))]
            },
        ]
    }

    /// A timer that has just announced up to three faults, and the other faults in a random order.
    private func setup(_ chance: inout Chance) throws -> (Timer, [Fault]) {
        let faults = Self.faults.shuffled(using: &chance)
        let count = Int.random(in: 0...3, using: &chance)
        var timer = Timer()
        for fault in faults.prefix(count) { timer.begin(fault) }
        try timer.run(checks: checksInGrace + 2)
        return (timer, Array(faults.dropFirst(count)))
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func noFailureHidesAFurtherOne(seed: UInt64) throws {
        var chance = Chance(state: seed)
        let (before, others) = try setup(&chance)
        var timer = before
        for fault in others.prefix(5) + Self.outages {
            timer.begin(fault)
            if !fault.hurtsClients { #expect(try timer.run(checks: checksInGrace + 1).isEmpty, "\(fault.name)") }
            #expect(try timer.run(checks: 1) == [.failure], "\(fault.name)")
            #expect(try timer.run(checks: Int.random(in: 0...3, using: &chance)).isEmpty, "\(fault.name)")
        }
        timer.faults = []
        #expect(try timer.run(checks: 3) == [.recovered])
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func aHiccupSendsNothing(seed: UInt64) throws {
        var chance = Chance(state: seed)
        let (before, others) = try setup(&chance)
        for fault in others.filter({ !$0.hurtsClients }).prefix(3) {
            var timer = before
            timer.begin(fault)
            var messages = try timer.run(checks: Int.random(in: 1...checksInGrace, using: &chance))
            timer.end(fault)
            messages += try timer.run(checks: 2)
            #expect(messages.isEmpty, "\(fault.name)")
        }
    }

    /// A fault that hurts clients for an hour, or returns after the grace, is a further outage.
    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func aFailureThatComesAndGoesIsAnnouncedOnceADay(seed: UInt64) throws {
        var chance = Chance(state: seed)
        let fault = try #require((Self.faults + Self.outages).randomElement(using: &chance))
        var timer = Timer()
        var times: [Int64] = []
        var recoveries = 0
        let end = timer.now + 3 * 86_400
        while timer.now < end {
            timer.begin(fault)
            let length = fault.hurtsClients ? 1...4 : checksInGrace...2 * checksInGrace
            for _ in 0..<Int.random(in: length, using: &chance) where try timer.run(checks: 1) == [.failure] {
                times.append(timer.now)
            }
            timer.end(fault)
            recoveries += try timer.run(checks: Int.random(in: 1...checksInGrace, using: &chance)).count
        }
        #expect(times.count >= 2 && recoveries == times.count, "\(fault.name)")
        let limit = fault.hurtsClients ? 4 : 1
        #expect(zip(times, times.dropFirst(limit)).allSatisfy { $1 - $0 >= 86_400 }, "\(fault.name)")
    }
}
