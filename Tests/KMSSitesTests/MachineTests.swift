// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSChains
import KMSFleet
import KMSHealth
import KMSServices
import KMSServing
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// A machine with NGINX and a program.
struct MachineTests {
    private let web: SimulatedServer
    private let program: SimulatedProgram
    private let kms: ReportingKMS

    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        program = try SimulatedProgram(on: web)
        kms = ReportingKMS(web.kms)
    }

    private func write(_ text: String, to name: String = "nginx.conf") throws {
        try Data(text.utf8).write(to: URL(filePath: web.path(name)))
    }

    private func renew() throws { web.kms.stored = try web.issue().overwriting(web.kms.stored) }

    @Test func anUnreadableNginxIsOneFailedEntry() throws {
        _ = try web.syncAll(kms)
        let rows = try #require(kms.reports.last).sites
        try write("server {")
        try renew()
        let sync = try web.syncAll(kms)
        #expect(sync.failure?.message == "a syntax error" && program.loaded?.der == web.kms.stored?.der)
        let report = try #require(kms.reports.last)
        #expect(
            report.sites.filter { $0.service == nil } == rows.filter { $0.service == nil } && report.sites.count == 2)
        #expect(
            report.starts == false && report.lacks_nginx == nil
                && report.findings?.contains { $0.kind == .startFails } == true)
        let survey = try Survey(web.machine(), .everySite)
        #expect(
            survey.statuses.map(\.site.name) == ["mail@www"] && survey.unreadableFindings.first?.kind == .startFails)
    }

    /// It would tell the KMS that NGINX's keys are unused.
    @Test func withoutAnEarlierReportAnUnreadableNginxAllowsNone() throws {
        try write("server {")
        _ = try web.syncAll(kms)
        #expect(kms.reports.isEmpty)
    }

    @Test func syncEditsNoNginxThatNobodyHasAdopted() throws {
        _ = try SimulatedRenewer(of: web)
        web.kms.stored?.notes.site?.needsDNS = nil
        web.kms.stored?.notes.site?.wantedNames = ["www.example.com", "new.example.com"]
        try FileManager.default.removeItem(atPath: web.path("kms"))
        try write("pid \(web.path("pid")); events {} http { server { listen 80; } }")
        let files = web.files
        #expect(try web.syncAll(kms).failure == nil)
        #expect(web.files.filter { $0.key != "pid.kms-sync" } == files && web.reloads == 0)
        #expect(kms.reports.last?.lacks_nginx == true && kms.reports.last?.challenges == nil)
        try write("http {")
        #expect(try web.syncAll(kms).failure == nil && kms.reports.last?.findings?.hasFailure == false)
    }

    @Test func aServiceThatReturnsToAReplacedKeyFails() throws {
        web.hasNginx = false
        let backup = (web.kms.versions, web.kms.stored)
        _ = try web.kms.rotate(key: "www")
        try renew()
        #expect(try web.sync()?.status.state == .ok)
        (web.kms.versions, web.kms.stored) = backup
        #expect(try web.sync()?.status.state == .formerKey && web.status()?.severity == .failure)
    }

    @Test func aSiteThatIsAddedAgainAfterARestoreHasNoFormerKey() throws {
        let lost = try #require(web.kms.stored)
        _ = try web.sync()
        _ = try web.kms.rotate(key: "www")
        let key = try #require(web.kms.key("www").publicKeyInfo)
        web.kms.versions.removeFirst()
        web.clock.advance(seconds: 60)
        let context = try TestContext.get()
        let rules = CertificateRules(in: context, anchors: TrustAnchors([], in: context)) { web.clock.time }
        web.kms.stored = try .placeholder(for: key, names: lost.names, rules: rules)
        _ = try? web.sync()
        try renew()
        #expect(try web.sync()?.status.state == .ok)
    }

    @Test func aDamagedRecordNeitherForgetsAFormerKeyNorLooksHealthy() throws {
        let backup = (web.kms.versions, web.kms.stored)
        _ = try web.kms.rotate(key: "www")
        try renew()
        _ = try web.sync()
        (web.kms.versions, web.kms.stored) = backup
        _ = try web.sync()
        // Only NGINX's file remembers the key, as after 0.6.0.
        try FileManager.default.removeItem(atPath: program.folder + "/former-keys")
        let record = URL(filePath: program.folder + "/www.json")
        let content = try Data(contentsOf: record)
        try Data().write(to: record)
        _ = try web.kms.rotate(key: "www")
        try renew()
        var options = SiteSync.Options()
        options.metricsFile = web.path("sync.prom")
        let machine = try web.machine()
        _ = try SiteSync(machine, options: options).run(machine.syncedSites())
        let metrics = String(decoding: web.files["sync.prom"] ?? Data(), as: UTF8.self)
        #expect(
            metrics.contains(#"kms_deploy_success{key="mail@www"} 0"#)
                && metrics.contains(#"kms_deploy_success{key="www"} 1"#))
        try content.write(to: record)
        #expect(try web.statuses().last?.differences.contains { $0.kind == .formerKey } == true)
    }

    @Test func aFailureOfTheMetricsLosesNoState() throws {
        var options = SiteSync.Options()
        options.metricsFile = web.path("nginx.conf/sync.prom")
        let machine = try web.machine()
        #expect(throws: CommandFailure.self) { try SiteSync(machine, options: options).run(machine.syncedSites()) }
        #expect(try web.machine().state.lastRun != nil)
    }

    @Test func oneSitesFileHoldsUpNoCredential() throws {
        _ = try web.sync()
        try FileManager.default.removeItem(atPath: program.folder + "/www.key")
        try Data("mine".utf8).write(to: URL(filePath: program.folder + "/www.key"))
        program.credential = "second"
        #expect(try web.syncAll().failure != nil && program.loadedCredential == "second")
    }

    @Test func aNameThatTheSiteHasDroppedIsNoListener() throws {
        let names = ["www.example.com", "old.example.com"]
        let leaf = try #require(web.kms.versions.last).certificate(from: web.clock.time, names: names, by: web.ca)
        let both = try CertificateChain(leaf, candidates: [])
        let file = URL(filePath: program.folder + "/www.json")
        var record = try #require(try JSONSerialization.jsonObject(with: Data(contentsOf: file)) as? [String: Any])
        var probe = try #require(record["probe"] as? [String: Any])
        probe["serverName"] = "old.example.com"
        record["watched"] = [try #require(record["probe"]), probe].map { ["probe": $0, "hasMoved": true] }
        try JSONSerialization.data(withJSONObject: record).write(to: file)
        let server = try #require(try web.machine().servers.last)
        let site = try #require(server.installations.first)
        #expect(server.listeners(of: site, with: both).map(\.probe.serverName) == names)
        #expect(try server.listeners(of: site, with: web.issue()).count == 1)
    }

    @Test func aProgramFailsUntilItHasTheNewCredential() throws {
        web.hasNginx = false
        _ = try web.sync()
        program.credential = "second"
        #expect(try web.status()?.state == .credentialNotLoaded)
        program.failsReloads = true
        #expect(try web.sync()?.failure != nil && web.status()?.state == .credentialNotLoaded)
        program.failsReloads = false
        #expect(try web.sync()?.status.state == .ok && program.loadedCredential == "second")
    }

    @Test func aServiceWhoseFolderIsGoneStaysAFailure() throws {
        _ = try web.syncAll(kms)
        try FileManager.default.removeItem(atPath: Path.parent(of: program.folder))
        for _ in 0..<2 {
            #expect(try web.syncAll(kms).failure?.message.contains("www.json is missing") == true)
            #expect(kms.reports.last?.findings?.hasFailure == true && kms.reports.last?.sites.count == 2)
        }
        // A reboot deletes sync's state.
        try FileManager.default.removeItem(atPath: web.path("pid.kms-sync"))
        #expect(try web.syncAll(kms).failure?.message.contains("www.json is missing") == true)
    }
}
