// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import TestSupport
import Testing

/// What the renewer's timer does with replaced and stolen keys.
struct RotationTests {
    static let endings: [KeyHistory.Ending] = [.scheduled, .immediate]

    static var badFacts: [BadFact<RotationWorld>] {
        [
            BadFact(.stolenKey, .renewal, .failure) { try? $0.run(.compromise) },
            BadFact(.stolenCertificate, .renewal, .warning) { world in
                world.renewer.revokesOnlyOwn = true
                try? world.run(.forcedCompromise)
            },
            BadFact(.keyNotRetired, .renewal, .warning) { world in
                world.web.clock.advance(days: 50)
                _ = try world.kms.rotate(key: "www")
                try world.runTimers(rounds: 1)
                world.web.clock.advance(days: 71)
            },
        ]
    }

    @Test(arguments: endings) func eachBadFactYieldsItsFinding(ending: KeyHistory.Ending) throws {
        for fact in Self.badFacts {
            var world = try RotationWorld(ending)
            #expect(try world.findings().isEmpty)
            try fact.apply(&world)
            fact.expect(in: try world.findings())
        }
    }

    @Test(arguments: endings) func aStolenKeyIsRevokedOnceTheLastServerHasLeftIt(ending: KeyHistory.Ending) throws {
        let world = try RotationWorld(ending)
        world.servers[1].isUp = false
        #expect(failureMessage { try world.run(.compromise) }.contains("nothing was revoked yet"))
        try world.runTimers()
        #expect(try world.findings().map(\.detail).joined().hasSuffix("not reported the new certificate: web2"))
        #expect(world.renewer.kms.reports.last?.findings?.first?.kind == .stolenKey && world.renewer.revoked.isEmpty)

        world.servers[1].isUp = true
        world.servers[0].otherKeys = [world.first.publicKeyDigest]
        try world.runTimers()
        #expect(
            try world.findings().map(\.detail).joined().hasSuffix("outside the site: web1")
                && world.signing() == [true, true])

        world.servers[0].otherKeys = nil
        try world.runTimers(rounds: 2)
        #expect(
            try world.signing() == [false, true] && world.renewer.revoked == [world.first.serial]
                && world.findings().isEmpty)
        #expect(world.renewer.kms.reports.last?.findings == [])
    }

    @Test func withoutReportsTheServersGetTheTimeOfOneSync() throws {
        let world = try RotationWorld(.scheduled)
        world.servers = []
        world.renewer.kms.servings = nil
        #expect(failureMessage { try world.run(.compromise) }.contains("next sync"))
        for (seconds, signing) in [(300, [true, true]), (100, [false, true])] {
            world.web.clock.advance(seconds: seconds)
            try world.renewer.run()
            #expect(try world.signing() == signing)
        }
    }

    @Test(arguments: endings) func aRecordAloneRevokesNothingButFailsStatus(ending: KeyHistory.Ending) throws {
        let world = try RotationWorld(ending)
        world.kms.stored?.notes.site?.compromise = .init(publicKey: world.first.publicKeyDigest, time: world.now)
        try world.runTimers(rounds: 1)
        #expect(try world.signing() == [true])
        _ = try world.kms.rotate(key: "www")
        try world.runTimers()
        #expect(try world.signing() == [true, true] && world.renewer.revoked.isEmpty)
        #expect(
            try world.findings().map(\.remedy) == [
                "As root on the renewer, run `kmsctl site rotate www --compromised`."
            ])
        try world.run(.compromise)
        #expect(
            try world.signing() == [false, true] && world.renewer.revoked == [world.first.serial]
                && world.findings().isEmpty)
    }

    @Test func theTimerRetriesAnOutageOfTheCAButNotItsRefusal() throws {
        let world = try RotationWorld(.scheduled)
        try? world.run(.compromise)
        world.sync()
        world.renewer.isCAUp = false
        try world.runTimers(rounds: 2)
        #expect(try world.findings().map(\.detail) == ["a certificate of a stolen key is not revoked"])
        world.renewer.isCAUp = true
        world.renewer.revokesOnlyOwn = true
        try world.runTimers()
        #expect(try world.renewer.revocationRequests == 3 && world.findings().map(\.level) == [.warning])
        world.web.clock.advance(days: 90)
        #expect(try world.findings().isEmpty)
    }

    @Test(arguments: endings) func aRestoredStolenKeyIsReplacedAndRevokedAgain(ending: KeyHistory.Ending) throws {
        let world = try RotationWorld(ending)
        let restore = world.kms.backUp()
        world.areServersPrompt = true
        try world.run(.rotate)
        try world.run(.compromise)
        restore()
        #expect(try world.signing() == [true] && world.findings().map(\.kind) == [.stolenKey])
        try world.runTimers()
        #expect(try world.signing() == [false, true] && world.findings().isEmpty)
    }

    @Test(arguments: endings) func aReplacedKeySignsUntilThirtyDaysAfterItsCertificate(ending: KeyHistory.Ending) throws
    {
        let world = try RotationWorld(ending)
        _ = try world.kms.rotate(key: "www")
        for (days, signing) in [(0, [true, true]), (117, [true, true]), (3, [false, true])] {
            world.web.clock.advance(days: days)
            try world.runTimers()
            #expect(try world.signing() == signing && world.findings().isEmpty)
        }
    }

    @Test(arguments: endings, [true, false])
    func aVersionThatAServerMayUseIsNotRetired(ending: KeyHistory.Ending, isSite: Bool) throws {
        let world = try RotationWorld(ending)
        if isSite { world.servers[0].isUp = false } else { world.servers[0].otherKeys = [ServerReport.unidentifiedKey] }
        for days in [0, 0, 130] {
            if days == 0 { _ = try world.kms.rotate(key: "www") }
            world.web.clock.advance(days: days)
            try world.runTimers()
        }
        #expect(try world.signing().first == true && world.findings().map(\.detail).joined().hasSuffix(": web1"))
    }

    @Test func aStandbyChangesNothing() throws {
        let world = try RotationWorld(.scheduled)
        try? world.run(.compromise)
        world.sync()
        world.kms.isAtFallbackNode = true
        try world.renewer.run()
        #expect(try world.signing() == [true, true])
    }
}
