// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSModel
import KMSServing
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

struct SiteRulesTests {
    typealias Row = (server: SimulatedServer.Kind, fact: BadFact<FaultyServer>)

    private static func row(
        _ kind: FindingKind, _ question: Finding.Question, _ level: Finding.Level = .failure,
        on server: SimulatedServer.Kind = .joined, location: SourceLocation = #_sourceLocation,
        _ apply: @escaping (FaultyServer) throws -> Void
    ) -> Row {
        (server, BadFact(kind, question, level, location: location) { try apply($0) })
    }

    static var badFacts: [Row] {
        let renewing = SimulatedServer.Kind.adoptedWithRenewal
        return [
            row(.awaitingCertificate, .serving, .warning) { server in
                let old = try #require(server.web.loaded)
                let chain = try CertificateChain.placeholder(
                    for: old.publicKeyInfo, names: old.names, rules: server.rules())
                server.web.kms.stored = chain
                try server.install(chain)
            },
            row(.wrongName, .serving) { try $0.replace("www.example.com", with: "shop.example.com") },
            row(.missingName, .serving) { try $0.replace("www.example.com", with: "www.example.com example.com") },
            row(.expired, .serving) { $0.web.clock.advance(seconds: 90 * 86_400 + 1) },
            row(.revoked, .serving, on: renewing) { server in
                let state = try server.web.revocations
                try state.whileLocked { try state.markRevoked(#require(server.web.loaded)) }
            },
            row(.invalid, .serving) { try $0.install($0.chain(startsIn: day)) },
            row(.notServed, .serving) { try $0.install($0.chain(), reloads: false) },
            row(.handshakeFails, .serving) { $0.unusable = $0.web.loaded },
            row(.kmsUnavailable, .serving) { $0.web.isKMSUp = false },
            row(.keyMissing, .serving) { $0.web.kms.versions = [$0.web.ca.key] },
            row(.keyDisabled, .serving) { $0.web.kms.disabledVersions = [0] },
            row(.nginxStopped, .serving) { $0.isStopped = true },
            row(.notStarted, .serving) { server in
                server.isStopped = true
                server.amend = { $0.awaitsFirstStart = true }
            },
            row(.reverted, .restart, on: renewing) { try $0.web.configure(usesKMS: false) },
            row(.fileMissing, .restart) { _ = try PrivateFile.remove($0.web.path($0.siteFile)) },
            row(.fileUnusable, .restart, on: renewing) { try $0.write($0.text(of: "www.key"), to: $0.siteFile) },
            row(.keyMismatch, .restart) { server in
                _ = try server.kms.rotate(key: "www")
                try server.install(#require(server.web.loaded), reloads: false)
            },
            row(.outdated, .renewal, .warning) { $0.web.kms.stored = try $0.chain() },
            row(.renewalDue, .renewal, .warning, on: renewing) { $0.web.clock.advance(days: 70) },
            row(.keyRotated, .renewal, .warning) { _ = try $0.kms.rotate(key: "www") },
            row(.unscheduled, .renewal, .warning, on: renewing) { $0.checksSchedule = true },
            row(.unrenewed, .renewal) { $0.checksSchedule = true },
            row(.unrenewed, .renewal) { $0.web.kms.stored?.notes.site = SiteRecord(.renewer) },
            row(.overdue, .renewal) { $0.web.clock.advance(seconds: 70 * 86_400 + 1) },
            row(.caUnreachable, .renewal, on: renewing) { server in
                server.web.isCAUp = false
                try server.sync()
                server.web.clock.advance(seconds: 6 * 3_600 + 1)
            },
            row(.unused, .renewal, on: renewing) { try $0.replace("kms/www.pem", with: "other.pem") },
            row(.vanished, .serving, on: renewing) { try $0.removeBlocks() },
            row(.vanished, .serving) { try $0.removeBlocks() },
            row(.removalPending, .restart, .warning) { server in
                try server.sync()
                try server.removeBlocks()
            },
            row(.interrupted, .renewal, on: renewing) {
                try $0.replace(#""isPending":false"#, with: #""isPending":true"#, in: "kms/sites.json")
            },
            row(.unrecorded, .renewal) { $0.web.kms.stored = nil },
            row(.chainUnusable, .renewal, on: renewing) { try $0.write("damaged", to: "kms/www.crt") },
            row(.unrecorded, .renewal, on: renewing) { _ = try PrivateFile.remove($0.web.path("kms/sites.json")) },
            row(.originalReplaced, .renewal, on: renewing) {
                try $0.write(String(decoding: $0.chain(key: $0.web.ca.key).pem(), as: UTF8.self), to: "www.crt")
            },
            row(.challengeUnanswered, .renewal) { server in
                _ = try SimulatedRenewer(of: server.web)
                server.web.kms.stored?.notes.site?.needsDNS = nil
            },
            row(.stepFailed, .renewal) { server in
                server.web.kms.stored = try server.chain()
                server.failsTest = true
                try server.sync()
            },
            row(.timerStopped, .renewal) { $0.amend = { $0.schedule = .stopped(timer: "kms-nginx-sync.timer") } },
            row(.fallbackBehind, .failover) { $0.amend = { $0.fallbackGap = CommandFailure(.notFound, "no key") } },
            row(.formerKey, .backup) { server in
                let backup = server.web.kms.stored
                _ = try server.kms.rotate(key: "www")
                try server.install(server.chain())
                server.web.kms.versions.removeLast()
                server.web.kms.stored = backup
                try server.sync()
            },
        ]
    }

    /// A site's state is the cause, although its effects are findings too.
    @Test func eachBadFactYieldsItsFinding() throws {
        for kind in [SimulatedServer.Kind.joined, .adoptedWithRenewal] {
            #expect(try FaultyServer(kind).status().findings.isEmpty)
        }
        for (kind, fact) in Self.badFacts {
            var server = try FaultyServer(kind)
            try fact.apply(&server)
            fact.expect(in: Array(try server.status().findings.prefix(1)))
        }
    }

    @Test(arguments: ["web1.lan", "web1.home.arpa", "web1.internal"])
    func aPrivateServerNameNeedsNoCertificate(name: String) throws {
        let server = try FaultyServer(.joined)
        try server.replace("www.example.com", with: "www.example.com " + name)
        #expect(try server.status().findings.isEmpty)
        try server.replace("www.example.com ", with: "")
        #expect(try server.status().findings.isEmpty)
    }

    @Test func aSiteWithoutBlockAndKeyHasBeenRemoved() throws {
        let server = try FaultyServer(.joined)
        try server.removeBlocks()
        server.web.kms.versions = []
        #expect(try server.status().findings.map(\.kind) == [.removalPending])
    }

    @Test func onlyAHandshakeWithATrustedChainAndAProvenOrderAreOK() throws {
        let server = try FaultyServer(.adoptedWithRenewal)
        func levels(_ depth: Observer.Depth = .full) throws -> [Finding.Level] {
            try Survey(server.observer(), statuses: [server.status(depth)]).siteFindings(besides: []).map(
                \.level)
        }
        #expect(try levels() == [.ok, .unknown])
        server.web.clock.advance(days: 61)
        try server.sync()
        #expect(try levels() == [.ok, .ok])
        server.trustsCA = false
        #expect(try levels() == [.unknown, .ok])
        server.trustsCA = true
        #expect(try levels(.quick) == [.unknown, .ok])
    }

    @Test func theProbesFindWhatARenewalOrTimeWouldBreak() throws {
        let server = try FaultyServer(.joined)
        func kinds() throws -> [FindingKind?] {
            let facts = try Survey(server.observer(), statuses: [server.status()]).probe(isThorough: false)
            return MachineRules.findings(facts, at: server.web.clock.time.seconds).map(\.kind)
        }
        #expect(try kinds().isEmpty)
        let issuer = try TestCA("Issuer", by: server.web.ca, until: server.web.clock.time.seconds + day)
        try server.install(server.chain(by: issuer, extensions: [.extendedKeyUsage([.serverAuthentication])]))
        try server.write("no OCSP response", to: "ocsp")
        try server.write("damaged", to: "kms/former-keys.json")
        try server.replace(
            "listen", with: "proxy_ssl_certificate kms/www.pem; ssl_stapling on; ssl_stapling_file ocsp; listen")
        #expect(try kinds() == [.checkFailed, .upstreamRejects, .wrongStaplingFile, .issuerExpiring])
    }

    @Test(arguments: SimulatedServer.Kind.allCases, 1...3 as ClosedRange<UInt64>)
    func noFurtherProblemHidesTheLastDay(kind: SimulatedServer.Kind, seed: UInt64) throws {
        var chance = SyncPropertyTests.Chance(state: seed)
        let server = try SimulatedServer(kind, isListed: true)
        #expect(try server.status()?.findings.hasFailure == false)
        let left = try #require(server.loaded).expiry - server.clock.time.seconds
        server.clock.advance(seconds: .init(left - Int64.random(in: 60...86_400, using: &chance)))
        let events: [() throws -> Void] = [
            { _ = try server.kms.rotate(key: "www") },
            { server.kms.stored = try server.issue() },
            { server.kms.disabledVersions.insert(0) },
            { server.isKMSUp = false },
        ]
        var last = try #require(try server.status())
        #expect(last.state == .overdue)
        for event in events.shuffled(using: &chance) {
            try event()
            let status = try #require(try server.status())
            #expect(status.findings.contains { $0.question == .renewal && $0.level == .failure })
            #expect(last.severity <= status.severity)
            last = status
        }
    }
}

extension FaultyServer {
    fileprivate func removeBlocks() throws { try write("pid \(web.path("pid")); events {}", to: "nginx.conf") }
}
