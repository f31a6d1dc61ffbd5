// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// `site rotate` and `site add` on the renewer's machine.
struct SiteCommandTests {
    private let web: SimulatedServer
    private let renewer: SimulatedRenewer
    private let old: CertificateChain
    private var kms: ReportingKMS { renewer.kms }

    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        // A command without a renewer reads the system's clock.
        web.clock.advance(seconds: Int(Timestamp.now.seconds - web.clock.time.seconds) - 3_600)
        old = try web.issue()
        web.kms.stored = old
        renewer = try SimulatedRenewer(of: web)
    }

    private func fleet() throws -> FleetAccess {
        try FleetAccess(session: SharedSession { kms }, renewers: [renewer.renewer()])
    }

    private func rotation(isForced: Bool = false) throws -> SiteRotation {
        let fleet = try fleet()
        return try SiteRotation(fleet.site(named: "www"), fleet, SiteWait(seconds: 0, isForced: isForced))
    }

    /// Returns the serial numbers that the CA has revoked.
    @discardableResult
    private func replaceCompromised(isForced: Bool = false) throws -> [String] {
        let rotation = try rotation(isForced: isForced)
        _ = try rotation.replaceCompromised(resumes: rotation.meansRecordedTheft)
        return rotation.revokedSerials
    }

    private func report(_ chain: CertificateChain?, as standing: FleetTable.Serving.Standing) {
        let site = ServerReport.Site(key: "www", name: "www", chain: chain, state: "ok", isFailure: false, cause: nil)
        kms.servings = [.init(server: "web1", host: "web1", lastReport: 1, standing: standing, site: site)]
    }

    @Test func aRotationKeepsTheOldKeyUntilItsRetirement() throws {
        renewer.isCAUp = false
        #expect(
            failureMessage { _ = try rotation().rotate() }.contains("no TXT record") && web.kms.endDates.isEmpty)
        renewer.isCAUp = true
        _ = try rotation().rotate()
        #expect(try web.kms.versions.count == 2 && web.kms.stored?.isFor(kms.key("www")) == true)
        #expect(web.kms.endDates == [0: old.expiry + 30 * day] && web.kms.revokedVersions.isEmpty)
    }

    @Test func aCompromisedKeyIsRevokedOnlyOnceEveryServerHasTheNewCertificate() throws {
        func expectWaiting(for cause: String) {
            #expect(
                failureMessage { try replaceCompromised() }.contains(cause) && web.kms.revokedVersions.isEmpty,
                "\(cause)")
        }
        renewer.isCAUp = false
        expectWaiting(for: "no TXT record")
        renewer.isCAUp = true
        expectWaiting(for: "next sync")
        for standing in [FleetTable.Serving.Standing.stale, .silent] {
            report(old, as: standing)
            expectWaiting(for: "have not reported the new certificate: web1")
        }
        report(web.kms.stored, as: .current)
        kms.servers = [FleetTable.Server(name: "web2", appID: "web2", role: .server)]
        expectWaiting(for: "have not reported the new certificate: web2")
        #expect(try !renewer.revocations.isRevoked(old))

        kms.servers = []
        for _ in 0..<2 {
            #expect(try replaceCompromised() == [old.serial])
            #expect(web.kms.revokedVersions == [0] && web.kms.versions.count == 2)
        }
    }

    @Test func everyEarlierVersionIsRevokedAndAnUnconfirmedRevocationFails() throws {
        _ = try kms.rotate(key: "www")
        report(old, as: .stale)
        renewer.revokesOnlyOwn = true
        #expect(failureMessage { try replaceCompromised(isForced: true) }.contains("\(old.summary), is not revoked"))
        #expect(web.kms.revokedVersions == [0, 1] && web.kms.versions.count == 3)
    }

    @Test func theKeyRevokesAnotherAccountsCertificateBeforeItStops() throws {
        renewer.revokesOnlyOwn = true
        renewer.acceptsOwnKey = true
        #expect(try replaceCompromised(isForced: true) == [old.serial])
        #expect(renewer.revoked == [old.serial] && web.kms.revokedVersions == [0])
    }

    @Test func aTheftAlsoEndsACertificateThatWasNeverStored() throws {
        web.kms.importedVersions = []
        let job = try renewer.renewer().job(forKey: "www", #require(web.kms.stored))
        _ = try job.test()
        #expect(renewer.orders.map(\.publicKey) != [old.publicKeyInfo])
        var options = Renewal.Options()
        options.isForced = true
        renewer.onRequest = { [web, renewer] in
            if renewer.issued.count == 2 { web.kms.isDenied = { operation, _ in operation == .store } }
        }
        #expect(throws: CommandFailure.self) { try Renewal(job, options).run() }
        renewer.onRequest = {}
        web.kms.isDenied = { _, _ in false }
        let unstored = try CertificateChain(#require(renewer.issued.last), candidates: [])
        #expect(try Set(replaceCompromised(isForced: true)) == [old.serial, unstored.serial])
    }

    @Test func aBoughtCertificatesKeyIsNotRevokedBeforeItsSuccessorIsStored() throws {
        web.kms.stored?.notes.site = SiteRecord(.manual)
        let request = try rotation(isForced: true).replaceCompromised(resumes: false)
        #expect(request != nil && web.kms.revokedVersions.isEmpty && renewer.orders.isEmpty)
    }

    @Test func noKeyIsRotatedThatWouldGetNoCertificate() throws {
        web.kms.others = []
        #expect(failureMessage { _ = try rotation() }.hasSuffix("has no renewer"))
        web.kms.stored?.notes.site = SiteRecord(.server)
        #expect(failureMessage { _ = try rotation() }.hasSuffix("by itself"))
    }

    private func add(_ name: String, key: String? = nil, source: SiteAddition.Source? = nil) -> String {
        var options = SiteAddition.Options()
        options.names = [.dns(name)]
        options.key = key
        options.source = source
        return failureMessage { _ = try SiteAddition(options, fleet()).run(SiteWait(seconds: 0, isForced: false)) }
    }

    @Test func aNewSiteTakesNeitherAnotherSitesNameNorAnImportedKey() throws {
        #expect(add("www.example.com", key: "second").contains("already belongs to the site"))
        #expect(add("shop.example.com", key: "www").contains("belongs to the site"))
        #expect(add("*.example.com", source: .http) == "a wildcard needs a DNS challenge")
        #expect(add("disk.example.com").contains("was imported"))
        #expect(kms.keyRequests.isEmpty && renewer.orders.isEmpty && web.kms.stored?.der == old.der)
    }

    @Test func aNewSitesKeyIsNotExportable() {
        _ = add("shop.example.com")
        #expect(
            kms.keyRequests.map(\.keyOps) == [[.sign, .verify]] && kms.keyRequests.first?.ellipticCurve == .nistP384)
    }
}
