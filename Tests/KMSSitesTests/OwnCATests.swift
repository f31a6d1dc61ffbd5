// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// The renewer with a CA in the KMS, and with records that a server file can have written.
struct OwnCATests {
    private let web: SimulatedServer
    private let renewer: SimulatedRenewer
    private let names: [String]

    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        web.kms.stored = try web.issue()
        renewer = try SimulatedRenewer(of: web)
        names = web.kms.stored?.siteNames ?? []
        web.kms.importedVersions = []
        try store(web.ca)
        web.kms.stored?.notes.site?.issuer = .init(
            name: "own", subject: try web.ca.certificate.subjectText(in: TestContext.get()), isForClient: false)
        try grant { _ in }
    }

    private func store(_ ca: TestCA) throws {
        web.kms.group.keys = [.init("own", ca.key)]
        web.kms.group.chains["own"] = try CertificateChain(ca.certificate, candidates: [])
    }

    private func grant(_ change: (inout Grant?) -> Void) throws {
        var grant: Grant? = Grant(
            authority: "own", names: names, isForClient: false, lifetime: 7 * day,
            publicKeys: [try web.kms.key("www").publicKeyDigest()])
        change(&grant)
        try renewer.renewer().grantFile(ofKey: "www").write(grant)
    }

    /// Returns the cause of a failure.
    @discardableResult
    private func renewWhenDue() throws -> String? {
        web.clock.advance(seconds: Int(try #require(web.kms.stored).renewalTime - web.clock.time.seconds))
        return try renewer.run().failure?.message
    }

    @Test func theTimerRenewsWithoutACME() throws {
        for _ in 1...3 {
            #expect(try renewWhenDue() == nil)
            #expect(web.kms.stored?.expiry == web.clock.time.seconds + 7 * day)
        }
        #expect(try web.kms.stored?.leaf.isIssued(by: web.ca.certificate, in: TestContext.get()) == true)
        #expect(renewer.orders.isEmpty && web.kms.stored?.siteNames == names)
    }

    @Test func aRecordAloneGetsNoCertificate() throws {
        try grant { $0 = nil }
        #expect(try renewWhenDue()?.contains("no administrator has told this renewer") == true)
    }

    @Test func aRecordAddsNoName() throws {
        web.kms.stored?.notes.site?.wantedNames = names + ["db.internal"]
        #expect(try renewer.run().failure?.message.contains("has chosen the name db.internal") == true)
        // The site's own names do not expire over it.
        #expect(try renewWhenDue() == nil && web.kms.stored?.names.map(\.text) == names)
    }

    @Test func aRecordMakesNoClient() throws {
        web.kms.stored?.notes.site?.issuer = .init(name: "other", subject: "CN = other", isForClient: true)
        #expect(try renewWhenDue() == nil)
        #expect(try web.kms.stored?.leaf.allows(.clientAuthentication, in: TestContext.get()) == false)
    }

    @Test func onlyALaterVersionOfTheKeyIsCertified() throws {
        _ = try web.kms.rotate(key: "www")
        #expect(try renewer.run().failure == nil && web.kms.stored?.isFor(web.kms.key("www")) == true)
        try grant { $0?.publicKeys = ["another"] }
        #expect(try renewWhenDue()?.contains("no administrator has chosen this key") == true)
    }

    @Test func anImportedVersionIsNotCertifiedEvenIfKeysAreKept() throws {
        renewer.importedKeys = "keep"
        _ = try web.kms.rotate(key: "www")
        web.kms.importedVersions = [1]
        #expect(try renewer.run().failure?.message.contains("no administrator has chosen this key") == true)
    }

    @Test func anUnchosenKeyIsOnlyReplaced() throws {
        renewer.importedKeys = "keep"
        web.kms.importedVersions = [0]
        try grant { grant in
            let keys = grant?.publicKeys
            grant?.unchosenKeys = keys

            grant?.publicKeys = []
        }
        #expect(try renewWhenDue()?.contains("no administrator has chosen this key") == true)
        _ = try web.kms.rotate(key: "www")
        #expect(try renewer.run().failure == nil && web.kms.stored?.isFor(web.kms.key("www")) == true)
    }

    @Test func aRootKeepsItsIdentityInItsNextCertificate() throws {
        let (context, now) = (try TestContext.get(), web.clock.time.seconds)
        let next = try CertificateDraft(renewing: web.ca.certificate, validity: now...now + day, in: context)
            .signed(by: web.ca.key, .sha256, issuer: nil, in: context)
        #expect(next.subject == web.ca.certificate.subject && next.isSelfSigned(in: context))
        #expect(try web.kms.stored?.leaf.isIssued(by: next, in: context) == true && next.isAuthority)
    }

    @Test func aCertificateEndsWithItsCAAndTheReportSaysSo() throws {
        let end = try #require(web.kms.stored).renewalTime + 3 * day
        try store(
            TestCA(NameAttribute.all(of: web.ca.certificate.subject)?.first?.value ?? "", key: web.ca.key, until: end))
        #expect(try renewWhenDue() == nil && web.kms.stored?.expiry == end)
        #expect(try Output.compact(renewer.kms.reports.last).contains("ca-expiring"))
        web.clock.advance(seconds: 4 * 86_400)
        #expect(try renewer.run().failure?.message.contains("has expired") == true)
    }

    @Test func aWrongSignatureOfTheKMSIsNotStored() throws {
        web.kms.group.keys[0].wrongSigner = try PrivateKey.generateEC(.nistP256, in: TestContext.get())
        #expect(try renewWhenDue()?.contains("does not verify") == true)
    }

    @Test func aCAIsNoSite() throws {
        let contents = try GroupContents(web.kms)
        #expect(contents.sites.map(\.key) == ["www"] && contents.authorities.map(\.key) == ["own"])
    }

    @Test func laterChainsInheritARevocationUntilItExpires() throws {
        var revoked = try #require(web.kms.stored)
        revoked.listAsRevoked(revoked)
        web.kms.stored = revoked
        #expect(try renewer.run().failure == nil && web.kms.stored?.der != revoked.der)
        for _ in 1...30 where web.clock.time.seconds < revoked.expiry {
            #expect(web.kms.stored?.listsAsRevoked(revoked) == true)
            try renewWhenDue()
        }
        #expect(web.kms.stored?.listsAsRevoked(revoked) == false)
    }
}
