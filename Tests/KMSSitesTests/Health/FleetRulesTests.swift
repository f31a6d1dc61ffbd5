// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

struct FleetRulesTests {
    /// A group with one site, its renewer and one web server.
    struct Fleet {
        var chain: CertificateChain
        var isDamaged = false
        var hasRenewer = true
        var now: Int64
        var server = ServerReport(.server, host: "web1", version: "1")
        var renewer = ServerReport(.renewer, host: "kms", version: "1")
        var serverGroup = "web"
        /// The seconds since the chain was stored, and since the last reports.
        var chainAge: Int64 = 0
        var serverAge: Int64 = 1_200
        var renewerAge: Int64 = 1_200
        var outages: [FleetClock.Outage] = []

        init() throws {
            let start = ManualClock().time
            let key = try PrivateKey.generateEC(.nistP256, in: TestContext.get())
            chain = try CertificateChain(key.certificate(from: start), candidates: [])
            chain.notes.site = SiteRecord(.renewer)
            now = start.seconds + 70 * day
            server.sites = [.init(key: "www", name: "www", chain: chain, state: "ok", isFailure: false, cause: nil)]
            server.starts = true
            server.second_kms = []
            renewer.sites = server.sites
        }

        func table(for groups: Set<String>? = nil) throws -> FleetTable {
            var ledger = ReportLedger()
            try ledger.add(server, of: "web1", at: FleetClock(now: now - serverAge))
            try ledger.add(renewer, of: "renewer", at: FleetClock(now: now - renewerAge))
            let stored = FleetInventory.Chain(chain, storedAt: now - chainAge)
            var inventory = FleetInventory()
            inventory.keys = [.init(name: "www", groupID: "web", stored: isDamaged ? .damaged : .readable(stored))]
            inventory.apps = [
                .init(id: "web1", name: "web1", role: .server, groups: [serverGroup], managedGroups: [], createdAt: 0),
                .init(id: "renewer", name: "r", role: .renewer, groups: ["web"], managedGroups: ["web"], createdAt: 0),
            ]
            if !hasRenewer { inventory.apps.removeLast() }
            let clock = FleetClock(now: now, outages: outages)
            return FleetJudgement(FleetView(inventory, reports: ledger.reports, visibleGroups: groups, clock: clock))
                .table
        }

        func siteProblems() throws -> [Finding] { try table().sites.flatMap { FleetRules.problems(of: $0, at: now) } }

        func machineFindings() throws -> [Finding] {
            try table().servers.flatMap { FleetRules.findings(of: $0, at: now) }
        }

        /// The samples that raise an alert.
        func alerts() throws -> [String] {
            var gauges = FleetGauges()
            gauges.add(try table(), at: now)
            var out = Exposition()
            gauges.write(to: &out)
            let raised = out.text.split(separator: "\n").filter { !$0.hasPrefix("#") && !$0.hasSuffix(" 0") }
            return raised.map { String($0.split(separator: "\"").dropFirst().first ?? $0.prefix { $0 != " " }) }
                .filter { $0 != "ok" }
        }
    }

    private typealias Fact = BadFact<Fleet>

    static var badSites: [BadFact<Fleet>] {
        [
            Fact(.siteExpiring, .renewal, .failure) { $0.now += 1 },
            Fact(.siteExpired, .renewal, .failure) { $0.now += 21 * day },
            Fact(.damagedChain, .renewal, .failure) { $0.isDamaged = true },
            Fact(.placeholder, .renewal, .warning) {
                $0.chain = try .placeholder(for: $0.chain.publicKeyInfo, names: [], rules: CertificateRules())
            },
            Fact(.noRenewer, .renewal, .failure) { $0.hasRenewer = false },
            Fact(.renewerSilent, .renewal, .failure) { $0.renewerAge += 1 },
            Fact(.renewalFailed, .renewal, .failure) { $0.renewer.sites[0].isFailure = true },
            Fact(.unsharedRenewal, .renewal, .failure) {
                $0.chain.notes.site = SiteRecord(.server)
                $0.chain.notes.site?.adoptedBy = "web2"
            },
            Fact(.serverFailing, .serving, .failure) { $0.server.sites[0].isFailure = true },
            Fact(.serverSilent, .serving, .failure) { $0.serverAge += 1 },
            Fact(.serverStale, .serving, .warning) { $0.server.sites[0].serial = "01" },
            Fact(.serverStale, .serving, .warning) { $0.server.sites[0].notAfter = $0.chain.expiry - 1 },
        ]
    }

    static var badMachines: [BadFact<Fleet>] {
        [
            Fact(.serverSilent, .serving, .failure) { $0.serverAge += 1 },
            Fact(.renewerSilent, .renewal, .failure) { $0.renewerAge += 1 },
            Fact(.serverStale, .serving, .warning) {
                $0.server.sites[0].serial = "01"
                $0.chainAge = $0.serverAge + 900
            },
            Fact(.serverStuck, .renewal, .failure) {
                $0.server.sites[0].serial = "01"
                $0.chainAge = $0.serverAge + 901
            },
            Fact(.runFailed, .renewal, .failure) { $0.now += 1 },
            Fact(.runFailed, .renewal, .failure) { $0.server.addFailure("a cause") },
            Fact(.startFails, .restart, .failure) {
                $0.server.setFindings([Finding(.startFails, "a cause")])
                $0.server.starts = false
            },
            Fact(.cannotFailOver, .failover, .failure) { $0.server.setFindings([Finding(.cannotFailOver, "c")]) },
            Fact(.diskFull, .renewal, .failure) { $0.server.setFindings([Finding(.diskFull, "a cause")]) },
        ]
    }

    @Test func aReportFromBeforeARestoreSaysNothing() throws {
        var fleet = try Fleet()
        fleet.server.predates_restore = true
        fleet.renewer.predates_restore = true
        #expect(Set(try fleet.machineFindings().map(\.level)) == [.unknown])
    }

    @Test func aServerWithANewerCertificateNeedsARenewal() throws {
        var fleet = try Fleet()
        fleet.server.sites[0].serial = "01"
        fleet.server.sites[0].notBefore = fleet.chain.validity.lowerBound + 1
        #expect(try fleet.machineFindings().contains { $0.remedy?.contains("site renew") == true })
        fleet.chain.notes.isRestored = true
        #expect(try !fleet.machineFindings().contains { $0.remedy?.contains("site renew") == true })
    }

    @Test func eachBadFactYieldsItsFinding() throws {
        let healthy = try Fleet()
        #expect(try healthy.siteProblems().isEmpty && healthy.alerts().isEmpty)
        #expect(try healthy.machineFindings().map(\.level) == [.ok, .ok, .ok])
        for (facts, findings) in [(Self.badSites, Fleet.siteProblems), (Self.badMachines, Fleet.machineFindings)] {
            for fact in facts {
                var fleet = healthy
                try fact.apply(&fleet)
                fact.expect(in: try findings(fleet)())
                #expect(try fleet.alerts().isEmpty == (fact.kind == .serverStale), "\(fact.kind)")
            }
        }
    }

    @Test func theExpiredCertificateOfAStaleServerFails() throws {
        var fleet = try Fleet()
        fleet.server.sites[0].notAfter = fleet.now - 1
        #expect(try FleetRules.findings(of: fleet.table().sites, at: fleet.now).map(\.kind) == [.siteExpired])
    }

    @Test func aSelfRenewedSiteIsJudgedByTheServedCertificate() throws {
        var fleet = try Fleet()
        fleet.now += 30 * day
        fleet.chain.notes.site = SiteRecord(.server)
        fleet.server.sites[0].hasOwnCertificate = true
        fleet.server.sites[0].notAfter = fleet.now + 60 * day
        #expect(try fleet.siteProblems().isEmpty)
        fleet.server.sites[0].notAfter = fleet.now + day
        #expect(try fleet.siteProblems().map(\.kind) == [.siteExpiring])
    }

    @Test func whatIsUnconfirmedIsNotOK() throws {
        var fleet = try Fleet()
        #expect(try FleetRules.findings(of: fleet.table().sites, at: fleet.now).map(\.level) == [.ok])
        fleet.renewer.sites[0].isUnproven = true
        fleet.server.starts = nil
        fleet.server.second_kms = nil
        #expect(try FleetRules.findings(of: fleet.table().sites, at: fleet.now).map(\.level) == [.unknown])
        #expect(try fleet.machineFindings().map(\.level) == [.ok, .unknown, .unknown])
    }

    @Test func theViewFromAfarIsNoBetterThanTheServersOwn() throws {
        var fleet = try Fleet()
        fleet.server.setDoubts([
            .unknown(.serving, of: "www", "untrusted"), Finding(.reloadPending, of: "www", "a detail"),
        ])
        fleet.server = try fleet.server.checked { _ in false }
        #expect(try fleet.machineFindings().map(\.level) == [.unknown, .warning, .ok])
        #expect(try fleet.machineFindings().first?.text == "web1: www: untrusted" && fleet.alerts().isEmpty)
    }

    @Test func kmsdsOwnOutageSilencesNoServer() throws {
        var fleet = try Fleet()
        fleet.serverAge += 600
        fleet.outages = [FleetClock.Outage(start: fleet.now - 600, end: fleet.now)]
        #expect(try fleet.machineFindings().map(\.level) == [.unknown, .unknown, .unknown])
    }

    @Test func groupsSeeAndAffectOnlyTheirOwnSites() throws {
        var fleet = try Fleet()
        fleet.serverGroup = "other"
        fleet.server.sites[0].isFailure = true
        #expect(try fleet.siteProblems().isEmpty)
        let other = try fleet.table(for: ["other"])
        #expect(other.sites.isEmpty && other.servers.map(\.name) == ["web1"])
        let web = try fleet.table(for: ["web"])
        #expect(web.sites.map(\.key) == ["www"] && web.servers.map(\.name) == ["r"])
    }
}
