// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import OpenSSLCrypto
import TestSupport
import Testing

/// For which sites and keys the renewer places orders.
struct RenewerTests {
    private let web: SimulatedServer
    private let renewer: SimulatedRenewer

    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        renewer = try SimulatedRenewer(of: web)
    }

    @Test func anImportedKeyGetsNoCertificate() throws {
        let first = try #require(web.kms.stored)
        #expect(try renewer.run().isProven && web.kms.stored?.der == first.der && web.kms.versions.count == 1)
        web.clock.advance(days: 61)
        #expect(try renewer.run().failure == nil && renewer.orders.map(\.isTest) == [true, false])
        #expect(!renewer.orders.contains { $0.publicKey == first.publicKeyInfo })
        #expect(renewer.kms.rotationsWithoutExport == 1)
        try renewer.run()
        #expect(web.kms.endDates == [0: first.expiry + 30 * day])
        web.clock.advance(days: 61)
        try renewer.run()
        #expect(renewer.orders.count == 3 && web.kms.versions.count == 2)
    }

    @Test(arguments: [SiteRecord.Renewal.manual, .server, nil])
    func aSiteThatIsRenewedElsewhereGetsNoOrder(renewal: SiteRecord.Renewal?) throws {
        web.kms.stored?.notes.site = renewal.map { SiteRecord($0) }
        web.clock.advance(days: 61)
        #expect(try renewer.runAll().isEmpty && renewer.orders.isEmpty)
    }

    @Test func aReplacedRenewerOrdersNothing() throws {
        let successor = try SimulatedRenewer(of: web)
        web.clock.advance(days: 61)
        #expect(failureMessage { try renewer.run() }.contains("does not name this machine's ACME account"))
        try successor.run()
        #expect(renewer.orders.isEmpty && successor.orders.count == 1)
    }

    @Test(arguments: [true, false])
    func anOrderWaitsUpToHalfAnHourForTheServers(serverFollows: Bool) throws {
        var server = FleetTable.Server(name: "web1", appID: "web1", role: .server)
        server.last_report = 1
        server.challenges = .init(thumbprint: "another account", newNames: [])
        renewer.kms.servers = [server]
        web.kms.stored?.notes.site?.needsDNS = nil
        web.clock.advance(days: 61)
        try renewer.run()
        web.clock.advance(seconds: 1_800)
        #expect(try renewer.run().failure == nil && renewer.orders.isEmpty)
        if serverFollows {
            renewer.kms.servers?[0].challenges?.thumbprint = renewer.account
        } else {
            web.clock.advance(seconds: 1)
        }
        try renewer.run()
        #expect(renewer.orders.count == 1)
    }

    @Test func aFailedOrderIsReportedUntilOneSucceeds() throws {
        web.clock.advance(days: 61)
        for isCAUp in [false, true] {
            renewer.isCAUp = isCAUp
            try renewer.run()
            let site = try #require(renewer.kms.reports.last?.sites.first)
            #expect(site.isFailure == !isCAUp && (site.isUnproven == true) == !isCAUp)
        }
    }

    @Test func aRefusedNewNameDoesNotLetTheSiteExpire() throws {
        web.kms.stored?.notes.site?.wantedNames = ["www.example.com", "typo.example.com"]
        renewer.refusedName = "typo.example.com"
        web.clock.advance(days: 61)
        #expect(try renewer.run().failure != nil)
        try renewer.run()
        #expect(renewer.orders.map(\.hasSucceeded) == [false, true])
    }

    @Test func aReusedValidationProvesNothing() throws {
        renewer.validation = .reused
        #expect(try !renewer.run().isProven && renewer.orders.count == 2)
    }

    @Test func aCSRForAnImportedKeyNeedsItsCertificate() throws {
        let key = try web.kms.key("www")
        #expect(failureMessage { try web.kms.checkOrigin(of: key, stored: nil) }.contains("was imported"))
        try web.kms.checkOrigin(of: web.kms.rotate(key: "www"), stored: nil)
    }
}
