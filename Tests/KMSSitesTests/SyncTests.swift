// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

struct SyncTests {
    private typealias Change = (FaultyServer) throws -> Void

    /// Syncs, and expects that NGINX and its files stay as they are.
    private func syncInVain(_ server: FaultyServer, _ comment: Comment? = nil) throws -> SiteSync.Outcome {
        func state() -> [String: Data] {
            server.web.files.filter { !$0.key.hasPrefix("pid") && !$0.key.hasPrefix("acme") }
        }
        let before = state()
        let loaded = server.web.loaded?.der
        let outcome = try server.sync()
        #expect(state() == before && server.web.loaded?.der == loaded, comment)
        return outcome
    }

    @Test func aChainThatWouldCostClientsIsNotInstalled() throws {
        let names = ["www.example.com", "example.com"]
        let foreignKey = try PrivateKey.generateEC(.nistP256, in: TestContext.get())
        let cases: [(cause: String, change: Change)] = [
            (
                "does not show the certificate's key",
                { $0.web.kms.stored = try $0.chain(names: names, key: foreignKey) }
            ),
            ("lacks example.com", { $0.web.kms.stored = try $0.chain() }),
            (
                "no path to the current trust anchor",
                { $0.web.kms.stored = try $0.chain(names: names, by: TestCA("Staging")) }
            ),
            ("is not valid before", { $0.web.kms.stored = try $0.chain(names: names, startsIn: day) }),
            ("the new certificate expires on", { $0.web.kms.stored = try $0.chain(names: names, lifetime: 3_600) }),
            ("lacks SIGN", { $0.kms.refusesToSign = true }),
            ("was rolled back", { $0.failsTest = true }),
            ("was rolled back", { $0.unusable = $0.web.kms.stored }),
            (
                "is disabled or not active",
                { server in
                    _ = try server.kms.rotate(key: "www")
                    server.web.kms.stored = try server.chain(names: names)
                    server.web.kms.disabledVersions = [1]
                }
            ),
        ]
        func prepared() throws -> FaultyServer {
            let server = try FaultyServer(.joined)
            try server.install(server.chain(names: names))
            server.web.kms.stored = try server.chain(names: names)
            return server
        }
        let control = try prepared()
        #expect(try control.sync().failure == nil && control.web.loaded?.der == control.web.kms.stored?.der)
        for (cause, change) in cases {
            let server = try prepared()
            try change(server)
            let message = try syncInVain(server, "\(cause)").failure?.message ?? ""
            #expect(message.contains(cause))
        }
    }

    @Test(arguments: [(0, true), (-7_200, false)] as [(Int64, Bool)])
    func aDowngradeNeedsADecisionSinceTheInstalledCertificate(age: Int64, isInstalled: Bool) throws {
        let server = try FaultyServer(.joined)
        var chain = try server.chain(by: TestCA("Private"))
        chain.notes.downgradeAllowedAt = server.web.clock.time.seconds + age
        server.web.kms.stored = chain
        #expect(try (server.sync().failure == nil) == isInstalled)
        #expect((server.web.loaded?.der == chain.der) == isInstalled)
    }

    @Test func anOlderChainReturnsOnlyByARollback() throws {
        let server = try FaultyServer(.joined)
        var old = try #require(server.web.kms.stored)
        let new = try server.chain()
        try server.install(new)
        _ = try syncInVain(server)
        old.notes.isRestored = true
        server.web.kms.stored = old.overwriting(new)
        #expect(try server.sync().failure == nil && server.web.loaded?.der == old.der)
    }

    @Test func neitherAPlaceholderNorAStandbysOlderChainReplacesACertificate() throws {
        let server = try FaultyServer(.joined)
        let old = try #require(server.web.kms.stored)
        try server.install(server.chain())
        server.web.kms.isAtFallbackNode = true
        _ = try syncInVain(server)
        server.web.kms.isAtFallbackNode = false
        server.web.kms.stored = try .placeholder(for: old.publicKeyInfo, names: old.names, rules: server.rules())
        _ = try syncInVain(server)
        server.web.clock.advance(days: 1)
        server.web.kms.stored = try server.chain()
        #expect(try server.sync().failure == nil && server.web.loaded?.der == server.web.kms.stored?.der)
    }

    @Test func aRevokedChainIsNotInstalled() throws {
        let server = try FaultyServer(.adoptedWithRenewal)
        let chain = try server.chain()
        try server.write(String(decoding: chain.pem(), as: UTF8.self), to: "kms/www.crt")
        try server.web.revocations.whileLocked { try server.web.revocations.markRevoked(chain) }
        server.web.isCAUp = false
        #expect(try syncInVain(server).failure?.message.contains("revoked") == true)
    }

    @Test(arguments: [true, false])
    func theOriginalFileIsDeployedUnlessItIsADowngrade(isBySameCA: Bool) throws {
        let server = try FaultyServer(.adoptedWithRenewal)
        let chain = try server.chain(by: isBySameCA ? nil : TestCA("Staging"))
        try server.write(String(decoding: chain.pem(), as: UTF8.self), to: "www.crt")
        #expect(try server.sync().status.state == (isBySameCA ? .ok : .originalReplaced))
        #expect((server.web.loaded?.der == chain.der) == isBySameCA)
    }

    @Test func aLostFileGetsTheServedChainInsteadOfAnOlderStoredOne() throws {
        let server = try FaultyServer(.joined)
        try server.install(server.chain())
        let content = server.text(of: server.siteFile)
        _ = try PrivateFile.remove(server.web.path(server.siteFile))
        #expect(try server.sync().failure == nil && server.text(of: server.siteFile) == content)
    }

    @Test func aRejectedReloadFailsUntilTheChainIsServed() throws {
        let server = try FaultyServer(.joined)
        server.web.kms.stored = try server.chain()
        server.web.rejectsReloads = true
        #expect(try server.sync().failure?.message.contains("still serves another chain") == true)
        server.web.rejectsReloads = false
        try server.setMode(0o640, of: server.siteFile)
        server.web.kms.stored = try server.chain()
        #expect(try server.sync().failure == nil && server.mode(of: server.siteFile) == 0o640)
    }

    @Test func aDryRunAndADeploymentOrderNothing() throws {
        let server = try FaultyServer(.adoptedWithRenewal)
        server.web.clock.advance(days: 61)
        let files = server.web.files
        let machine = try server.machine()
        #expect(
            try RenewingSync(machine, .init()) { machine.installations }.plan().map(\.steps) == [[.renew, .deploy]])
        #expect(server.web.files == files)
        try server.sync(.deployment)
        #expect(server.web.orders == 0)
        try server.sync()
        #expect(server.web.orders == 1)
    }

    @Test func anOrderLeavesTheMachineToOtherCommands() throws {
        let web = try SimulatedServer(.adoptedWithRenewal, isListed: true)
        var locks: [Bool] = []
        web.onOrder = { [folder = web.path("")] in locks.append(DirectoryLock.isHeld(folder, file: ".kmsctl.lock")) }
        web.clock.advance(days: 61)
        let old = web.loaded?.serial
        #expect(try web.sync()?.completed == .deploy && web.loaded?.serial != old)
        #expect(locks == [false])
    }

    @Test(arguments: [0, 60_000]) func aLongOrderIsInterruptedByASync(milliseconds: Int) throws {
        let web = try SimulatedServer(.adoptedWithRenewal, isListed: true)
        let reporting = ReportingKMS(web.kms)
        let machine = try web.machine(reporting)
        web.clock.advance(days: 61)
        let sync = RenewingSync(machine, SiteSync.Options()) { try machine.syncedSites() }
        sync.syncMilliseconds = milliseconds
        #expect(try sync.run().outcomes.first?.completed == .deploy)
        #expect(reporting.reports.count == (milliseconds == 0 ? 3 : 2))
    }

    @Test func aSiteThatIsRemovedDuringAnotherOrderGetsNone() throws {
        let admin = try SimulatedOperator(sites: ["a", "b"])
        admin.useSelfRenewal()
        try admin.adopt()
        let web = admin.web
        let before = web.orders
        web.onOrder = { [unowned web] in
            var list = try SiteList(web.nginx())
            list.sites.removeAll()
            try list.save(web.nginx(), in: FileTransaction())
        }
        var request = Renewal.Options()
        request.isForced = true
        var options = SiteSync.Options()
        options.checksAll = true
        let machine = try web.machine()
        _ = try RenewingSync(machine, options, request: request) { try machine.syncedSites() }.run()
        #expect(web.orders == before + 1)
    }

    @Test func theReportAndTheMetricsShowTheResult() throws {
        let server = try FaultyServer(.joined)
        var options = SiteSync.Options()
        options.metricsFile = server.web.path("metrics")
        let served = try #require(server.web.loaded)
        for fails in [false, true] {
            if fails { server.web.kms.stored = try server.chain(by: TestCA("Staging")) }
            try server.sync(options)
            let report = try #require(server.kms.reports.last)
            let site = try #require(report.sites.first)
            #expect(site.isFailure == fails && report.findings?.hasFailure == fails)
            #expect(
                site.serial == served.serial && site.publicKey == served.publicKeyDigest
                    && site.notAfter == served.expiry)
            let lines = server.text(of: "metrics").split(separator: "\n").map(String.init)
            #expect(lines.contains("kms_deploy_success{key=\"www\"} \(fails ? 0 : 1)"))
            #expect(lines.contains("kms_deploy_certificate_expiry_timestamp_seconds{key=\"www\"} \(served.expiry)"))
        }
    }

    @Test func itFailsIfNginxWouldNotStartAgain() throws {
        let server = try FaultyServer(.joined)
        server.program = try #require(NginxProgram() as NginxProgram?)
        try server.replace("events", with: "mistyped on; events")
        let machine = try server.machine()
        let sync = SiteSync(machine, options: SiteSync.Options())
        _ = try sync.run(machine.installations)
        #expect(sync.failure?.message.hasPrefix("NGINX would not start again: unknown directive") == true)
        let report = try #require(server.kms.reports.last)
        #expect(report.starts == false && report.findings?.first?.kind == .startFails)
        #expect(Survey(sync.observer, statuses: []).testStarts().map(\.detail) == [sync.failure?.message])
    }

    /// A report without them would let the administrator delete a key in use.
    @Test func theReportNamesTheKeysOfUnmanagedSites() throws {
        let server = try FaultyServer(.joined)
        try server.write(server.text(of: server.siteFile), to: "own.pem")
        let block = "server { listen 127.0.0.1:2 ssl; ssl_certificate own.pem; ssl_certificate_key own.pem; }"
        try server.replace("} }", with: "} \(block) }")
        try server.sync()
        #expect(server.kms.reports.last?.unmanaged_keys == [try #require(server.web.loaded).publicKeyDigest])
    }

    @Test(arguments: ["proxy", "grpc", "uwsgi"])
    func theReportNamesTheKeysForUpstreams(module: String) throws {
        let server = try FaultyServer(.joined)
        try server.write(server.text(of: server.siteFile), to: "own.pem")
        let directives =
            "\(module)_ssl_certificate_key own.pem; proxy_ssl_certificate_key engine:pkcs11:pkcs11:object=a;"
        try server.replace("} }", with: "} \(directives) }")
        try server.sync()
        let keys = [try #require(server.web.loaded).publicKeyDigest, ServerReport.unidentifiedKey]
        #expect(server.kms.reports.last?.unmanaged_keys?.sorted() == keys.sorted())
    }
}
