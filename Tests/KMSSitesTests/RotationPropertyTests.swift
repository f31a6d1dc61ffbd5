// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import TestSupport
import TestTiers
import Testing

/// Commands are killed at any request, and the timers finish them. `RotationWorld` checks the served keys meanwhile.
struct RotationPropertyTests {
    private enum Event: CaseIterable { case command, backup, restore, serverOutage, caOutage, nothing }

    /// `make soak TEST=site-events` raises it.
    private static let seeds = 1...(Environment.value("SITE_EVENT_SEEDS").flatMap(UInt64.init) ?? 3)

    private func expectTheWholeResult(
        of command: RotationWorld.Command, _ ending: KeyHistory.Ending, countsReads: Bool
    ) throws {
        for requests in 0... {
            let world = try RotationWorld(ending)
            world.areServersPrompt = true
            let isKilled = world.run(command, killedAfter: requests, countsReads: countsReads)
            let isStolen = command != .rotate
            let hasBegun = try world.kms.versions.count > 1 || !world.findings().isEmpty
            if isStolen, try hasBegun && world.signing()[0] { #expect(try world.findings().hasFailure) }
            try world.runTimers(rounds: 2)
            let comment: Comment = "killed after \(requests) requests"
            try #require(try world.findings().isEmpty, comment)
            try #require(try world.signing() == (hasBegun ? [!isStolen, true] : [true]), comment)
            try #require(world.renewer.revoked == (hasBegun && isStolen ? [world.first.serial] : []), comment)
            if hasBegun {
                try #require(world.servers.allSatisfy { $0.chain.publicKeyInfo != world.first.publicKeyInfo }, comment)
            }
            if hasBegun, !isStolen, ending == .scheduled {
                try #require(world.kms.endDates == [0: world.first.expiry + 30 * day], comment)
            }
            guard isKilled else { return try #require(hasBegun && requests > 4) }
        }
    }

    @Test(arguments: [RotationWorld.Command.rotate, .compromise], RotationTests.endings)
    func killedAtEachChange(command: RotationWorld.Command, ending: KeyHistory.Ending) throws {
        try expectTheWholeResult(of: command, ending, countsReads: false)
    }

    @Test(.slow, arguments: RotationWorld.Command.allCases, RotationTests.endings)
    func killedAtEachRequest(command: RotationWorld.Command, ending: KeyHistory.Ending) throws {
        try expectTheWholeResult(of: command, ending, countsReads: true)
    }

    @Test(arguments: seeds, RotationTests.endings)
    func aYearOfRandomEvents(seed: UInt64, ending: KeyHistory.Ending) throws {
        var chance = SyncPropertyTests.Chance(state: seed)
        let world = try RotationWorld(ending)
        var restore = world.kms.backUp()
        var stolen: Set<[UInt8]> = []
        var story: [String] = []
        let end = world.now + 365 * day
        while world.now < end {
            world.areServersPrompt = .random(using: &chance)
            for _ in 0..<2 {
                let event = try #require((Event.allCases + [.command]).randomElement(using: &chance))
                story.append("\(event)")
                switch event {
                case .command:
                    let command = try #require(RotationWorld.Command.allCases.randomElement(using: &chance))
                    let before = try world.kms.versions.map { try $0.subjectPublicKeyInfo() }
                    let requests = Int.random(in: 0...70, using: &chance)
                    world.run(command, killedAfter: requests)
                    story.append("\(command) \(requests)")
                    if command != .rotate, world.kms.versions.count > before.count { stolen.formUnion(before) }
                case .backup: restore = world.kms.backUp()
                case .restore:
                    restore()
                    world.sync()
                case .serverOutage: world.servers[1].isUp = false
                case .caOutage: world.renewer.isCAUp = false
                case .nothing: break
                }
            }
            let comment: Comment = "\(story.joined(separator: ", "))"
            try world.runTimers(rounds: 1)
            if try !usableThefts(stolen, world).isEmpty { try #require(try world.findings().hasFailure, comment) }
            world.servers[1].isUp = true
            world.renewer.isCAUp = true
            try world.runTimers(rounds: 4)
            try #require(try usableThefts(stolen, world) == [] && world.findings() == [], comment)
            try #require(
                world.servers.allSatisfy { world.web.canSign($0.chain) && $0.chain.expiry > world.now }, comment)
            world.web.clock.advance(days: Int.random(in: 5...25, using: &chance))
        }
    }

    /// The stolen versions that sign, and their stored certificates that a client accepts.
    private func usableThefts(_ stolen: Set<[UInt8]>, _ world: RotationWorld) throws -> [String] {
        let history = try world.kms.history(ofKey: "www")
        let keys = history.versions.filter { $0.canSign && stolen.contains($0.publicKeyInfo ?? []) }
        let chains = try history.chains().filter {
            stolen.contains($0.publicKeyInfo) && $0.expiry > world.now && !world.renewer.revoked.contains($0.serial)
        }
        return keys.map(\.keyID.text) + chains.map(\.serial)
    }
}
