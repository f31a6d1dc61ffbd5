// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// After any events, sync serves a valid certificate, or fails with the cause that status reports.
final class SyncPropertyTests {
    private enum Event: CaseIterable {
        case rotate, revokeKey, revokeCertificate, storeChain, backUp, restoreBackup, loseFile, oldTemplate, newTemplate
        case loseServiceFile, newCredential
        case rejectReloads, kmsOutage, caOutage, endOutages, kill, passTime
    }

    /// A linear congruential generator, with Knuth's constants.
    struct Chance: RandomNumberGenerator {
        var state: UInt64 = 0

        mutating func next() -> UInt64 {
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            return state
        }
    }

    /// `make soak TEST=site-events` raises it.
    private static let seeds = 1...(Environment.value("SITE_EVENT_SEEDS").flatMap(UInt64.init) ?? 6)

    private var chance = Chance()
    private var story: [String] = []
    private var restoreBackup: () -> Void = {}
    private var comment: Comment { "\(story.joined(separator: ", "))" }

    @Test(arguments: SimulatedServer.Kind.allCases, seeds)
    func randomEvents(kind: SimulatedServer.Kind, seed: UInt64) throws {
        try run(on: SimulatedServer(kind, isListed: seed.isMultiple(of: 2)), seed: seed)
    }

    /// - Parameter kind: that of NGINX's site; nil for a machine without NGINX.
    @Test(arguments: [nil] + SimulatedServer.Kind.allCases, seeds)
    func randomEventsWithAProgram(kind: SimulatedServer.Kind?, seed: UInt64) throws {
        let server = try SimulatedServer(kind ?? .joined, isListed: seed.isMultiple(of: 2))
        server.hasNginx = kind != nil
        _ = try SimulatedProgram(on: server)
        try run(on: server, seed: seed)
    }

    private func run(on server: SimulatedServer, seed: UInt64) throws {
        chance.state = seed
        try apply(.backUp, to: server)
        for _ in 0..<10 {
            for _ in 0..<Int.random(in: 1...3, using: &chance) {
                try apply(#require(Event.allCases.randomElement(using: &chance)), to: server)
            }
            _ = try syncTwice(server)
            if Bool.random(using: &chance) {
                for event in [Event.endOutages, .newTemplate] { try apply(event, to: server) }
            }
        }
        // Once the causes outside sync's reach are gone, it must recover by itself.
        server.clock.advance(days: 3)
        for event in [Event.endOutages, .newTemplate, .rotate, .storeChain] { try apply(event, to: server) }
        #expect(try syncTwice(server) == nil, comment)
    }

    @Test func aRestoredBackupCostsNoOrder() throws {
        let server = try SimulatedServer(.adoptedWithRenewal, isListed: true)
        let first = server.loaded
        for event in [Event.backUp, .rotate, .restoreBackup] {
            try apply(event, to: server)
            #expect(try syncTwice(server) == nil)
        }
        #expect(server.loaded?.der == first?.der && server.orders == 1)
    }

    @Test func oneSyncFollowsAnOldTemplateAndARotation() throws {
        let server = try SimulatedServer(.adopted, isListed: false)
        func sync(after events: Event...) throws {
            for event in events { try apply(event, to: server) }
            _ = try syncTwice(server)
        }
        try sync(after: .storeChain)
        try sync(after: .storeChain)
        try FileManager.default.removeItem(atPath: server.path("kms/www.pem"))
        try sync(after: .rejectReloads)
        try sync(after: .endOutages, .newTemplate, .rotate, .rejectReloads)
        try sync(after: .endOutages, .newTemplate, .rotate, .storeChain)
        #expect(try server.status()?.state == .ok)
    }

    @Test func syncDoesNotUndoARollback() throws {
        let server = try SimulatedServer(.adoptedWithRenewal, isListed: true)
        var first = try #require(server.loaded)
        server.clock.advance(days: 70)
        #expect(try syncTwice(server) == nil && server.orders == 1)
        first.notes.isRestored = true
        try ChainStore(file: server.path("kms/www.crt")).write(
            first, name: "www", key: server.kms.key("www"), server.kms)
        for (days, orders) in [(0, 1), (1, 1), (5, 1), (3, 2)] {
            server.clock.advance(days: days)
            #expect(try syncTwice(server) == nil)
            #expect(server.orders == orders && (server.loaded?.der == first.der) == (orders == 1))
        }
    }

    @Test func aCAThatStaysUnreachableIsReported() throws {
        let server = try SimulatedServer(.adoptedWithRenewal, isListed: true)
        for (isUp, expected) in [(false, FindingKind.ok), (false, .caUnreachable), (true, .ok)] {
            server.isCAUp = isUp
            server.clock.advance(days: 1)
            #expect(try server.sync()?.status.state == expected)
        }
    }

    /// Checks the property, and returns the cause of a failure.
    private func syncTwice(_ server: SimulatedServer) throws -> String? {
        let outcomes = try server.syncAll().outcomes
        let hasSite = server.hasNginx && (server.kind != .joined || server.usesKMS)
        try #require(outcomes.count >= (hasSite ? 1 : 0) + (server.program == nil ? 0 : 1), comment)
        story.append("SYNC: \(outcomes.map(\.status.state))")
        let statuses = try server.statuses()
        try #require(statuses.map(\.state) == outcomes.map(\.status.state), comment)
        for (outcome, status) in zip(outcomes, statuses) {
            if let failure = outcome.failure {
                try #require(status.severity == .failure && status.problem?.message == failure.message, comment)
                continue
            }
            let program = status.site.service == nil ? nil : server.program
            let chain = try #require(program?.loaded ?? server.loaded)
            try #require(chain.validity.contains(server.clock.time.seconds) && server.canSign(chain), comment)
            try #require(program?.loadedCredential == program?.credential, comment)
            guard program == nil else { continue }
            try #require(try !server.revocations.isRevoked(chain), comment)
            _ = try server.test()
        }
        func lastingFiles() -> [[String: Data]?] {
            [server.files.filter { !$0.key.hasPrefix("pid") && !$0.key.hasPrefix("acme") }, server.program?.files]
        }
        let files = lastingFiles()
        let counts = [server.orders, server.reloads, server.program?.allReloads]
        try #require(try server.syncAll().outcomes.map(\.status.state) == statuses.map(\.state), comment)
        try #require(
            files == lastingFiles() && counts == [server.orders, server.reloads, server.program?.allReloads], comment)
        return outcomes.isEmpty ? "the site is gone" : outcomes.compactMap(\.failure).first?.message
    }

    private func apply(_ event: Event, to server: SimulatedServer) throws {
        story.append("\(event)")
        let kms = server.kms
        switch event {
        case .rotate: _ = try kms.rotate(key: "www")
        case .revokeKey: kms.disabledVersions.insert(Int.random(in: kms.versions.indices, using: &chance))
        case .revokeCertificate:
            guard server.kind == .adoptedWithRenewal, let chain = server.loaded else { return }
            try server.revocations.whileLocked { try server.revocations.markRevoked(chain) }
        case .storeChain:
            if server.kind != .adoptedWithRenewal { kms.stored = try server.issue().overwriting(kms.stored) }
        case .backUp:
            restoreBackup = { [versions = kms.versions, disabled = kms.disabledVersions, stored = kms.stored] in
                kms.versions = versions
                kms.disabledVersions = disabled
                kms.stored = stored
            }
        case .restoreBackup: restoreBackup()
        case .loseFile:
            let own = server.files.keys.filter { name in ["kms/www", "kms-www", "pid"].contains(where: name.hasPrefix) }
            guard let name = own.sorted().randomElement(using: &chance) else { return }
            story.append(name)
            try FileManager.default.removeItem(atPath: server.path(name))
        case .loseServiceFile:
            guard let program = server.program,
                let name = program.files.keys.filter({ !$0.hasSuffix(".json") }).sorted()
                    .randomElement(using: &chance)
            else { return }
            story.append(name)
            try FileManager.default.removeItem(atPath: "\(program.folder)/\(name)")
        case .newCredential: server.program?.credential += "+"
        case .oldTemplate, .newTemplate: try server.configure(usesKMS: event == .newTemplate)
        case .rejectReloads: server.rejectsReloads = true
        case .kmsOutage: server.isKMSUp = false
        case .caOutage: server.isCAUp = false
        case .endOutages:
            server.rejectsReloads = false
            server.isKMSUp = true
            server.isCAUp = true
        case .kill: try server.sync(killedAtCall: Int.random(in: 1...7, using: &chance))
        case .passTime: server.clock.advance(days: Int.random(in: 1...100, using: &chance))
        }
    }
}
