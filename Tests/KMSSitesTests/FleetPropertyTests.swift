// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import TestTiers
import Testing

/// A renewer and three servers over a year.
final class FleetPropertyTests {
    private enum Event: CaseIterable {
        case rotate, revoke, rollBack, loseFile, serverOutage, caOutage, wrongSetting, newSetting
    }

    /// `make soak TEST=site-events` raises it.
    private static let seeds = 1...(Environment.value("SITE_EVENT_SEEDS").flatMap(UInt64.init) ?? 3)

    private let servers: [SimulatedServer]
    private let renewer: SimulatedRenewer
    private var chance = SyncPropertyTests.Chance()
    private var story: [String] = []
    private var comment: Comment { "\(story.joined(separator: ", "))" }
    private var kms: MemoryKMS { servers[0].kms }
    private var clock: ManualClock { servers[0].clock }

    init() throws {
        let first = try SimulatedServer(.joined, isListed: true)
        servers = try [first] + (0..<2).map { _ in try SimulatedServer(.joined, isListed: true, beside: first) }
        renewer = try SimulatedRenewer(of: first)
    }

    @Test(.slow, arguments: seeds)
    func aYearOfRandomEvents(seed: UInt64) throws {
        chance.state = seed
        let end = clock.time.seconds + 365 * 86_400
        while clock.time.seconds < end {
            try apply(#require(Event.allCases.randomElement(using: &chance)))
            let outcome = try renewer.run()
            // A wrong setting shows immediately, however far the renewal is.
            if renewer.provider == "broken" { try #require(outcome.failure != nil && !outcome.isProven, comment) }
            for server in servers { _ = try server.sync() }
            endTrouble()
            clock.advance(days: Int.random(in: 1...12, using: &chance))
            try requireHealth()
        }
        let imported = try kms.versions[0].subjectPublicKeyInfo()
        #expect(!renewer.orders.contains { $0.publicKey == imported }, comment)
        #expect(kms.stored?.publicKeyInfo != imported)
    }

    @Test(.slow) func aQuietYearHasOneTestAndOneNewKey() throws {
        for _ in 0..<73 {
            try renewer.run()
            clock.advance(days: 5)
        }
        #expect(renewer.orders.map(\.isTest) == [true] + Array(repeating: false, count: 6))
        #expect(kms.versions.count == 2)
    }

    @Test func aFailingTestIsReportedAtEachRunAndRetriedFiveTimesADay() throws {
        renewer.provider = "broken"
        for _ in 0..<95 {
            #expect(try renewer.run().failure?.message.contains("no TXT record") == true)
            clock.advance(seconds: 900)
        }
        #expect(renewer.orders.count == 5)
        renewer.provider = "exec"
        #expect(try renewer.run().isProven)
    }

    @Test(arguments: [(nil, 1), ("keep", 1), ("automatic", 2), ("replace", 2)] as [(String?, Int)])
    func onlyTheAdministratorOrAReleasedRenewerKeepsAKey(choice: String?, versions: Int) throws {
        renewer.importedKeys = choice
        clock.advance(days: 70)
        try requireHealth()
        #expect(kms.versions.count == versions)
    }

    @Test func aClaimedFallbackGetsAnUntrustedKeyNoCertificate() throws {
        kms.stored?.notes.site?.hasFallback = true
        for days in [0, 70] {
            clock.advance(days: days)
            #expect(try renewer.run().failure?.remedy?.contains("--imported-keys") == true)
        }
        #expect(renewer.orders.isEmpty && kms.versions.count == 1)
    }

    /// After one run of each timer, all servers have the same valid certificate, and a second run orders nothing.
    private func requireHealth() throws {
        let outcome = try renewer.run()
        try #require(outcome.failure?.message == nil && outcome.isProven, comment)
        let chain = try #require(kms.stored)
        try #require(chain.expiry > clock.time.seconds + 86_400 && servers[0].canSign(chain), comment)
        try #require(try !renewer.revocations.isRevoked(chain), comment)
        for server in servers {
            try #require(try server.sync()?.failure?.message == nil && server.loaded?.der == chain.der, comment)
        }
        let count = renewer.orders.count
        try renewer.run()
        try #require(renewer.orders.count == count && servers.allSatisfy { $0.orders == 0 }, comment)
    }

    private func endTrouble() {
        if renewer.provider == "broken" { renewer.provider = "exec" }
        renewer.isCAUp = true
        for server in servers { server.isKMSUp = true }
    }

    private func apply(_ event: Event) throws {
        story.append("\(event)")
        let server = try #require(servers.randomElement(using: &chance))
        let current = try #require(kms.stored)
        switch event {
        case .rotate: _ = try kms.rotate(key: "www")
        case .revoke: try renewer.revocations.whileLocked { try renewer.revocations.markRevoked(current) }
        case .loseFile: _ = try PrivateFile.remove(server.path("kms/www.pem"))
        case .serverOutage: server.isKMSUp = false
        case .caOutage: renewer.isCAUp = false
        case .wrongSetting: renewer.provider = "broken"
        case .newSetting: renewer.provider = "provider\(story.count)"
        case .rollBack:
            guard current.notes.isRestored != true, var old = current.history.dropFirst().first,
                old.expiry > clock.time.seconds + 14 * 86_400, try !renewer.revocations.isRevoked(old)
            else { return }
            old.notes.site = current.notes.site
            old.notes.isRestored = true
            kms.stored = old.overwriting(current)
            try requireHealth()
            try #require(kms.stored?.der == old.der, comment)
        }
    }
}
