// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSRenewal
import KMSSites
import OpenSSLCrypto
import TestSupport
import Testing

struct KeyTypeTests {
    private let web: SimulatedServer
    private let renewer: SimulatedRenewer
    private var kms: ReportingKMS { renewer.kms }

    init() throws {
        web = try SimulatedServer(.joined, isListed: true)
        web.kms.stored = try web.issue()
        renewer = try SimulatedRenewer(of: web)
        try choose(.automatic)
    }

    private func choose(_ choice: ImportedKeyPolicy.Choice) throws {
        let record = RenewerRecord(
            host: "kms", thumbprint: renewer.account, acmeServer: "https://ca.test", usesDNS: true, httpPort: 80,
            importedKeys: ImportedKeyPolicy(choice))
        web.kms.others[0].customMetadata = [RenewerRecord.field: try Output.compact(record)]
    }

    private func report(families: String?, hasFallback: Bool? = nil) {
        var site = ServerReport.Site(key: "www", name: "www", state: "ok", isFailure: false)
        site.keyFamilies = families
        site.hasFallback = hasFallback
        kms.servings = [.init(server: "web1", host: "web1", lastReport: 1, standing: .current, site: site)]
    }

    private func reasonToKeep(_ type: TLSKeyType, isForced: Bool = false, isForMany: Bool = false) throws -> String? {
        let fleet = try FleetAccess(session: SharedSession { kms }, renewers: [renewer.renewer()])
        return try KeyTypeChange(to: type, isForMany: isForMany, isForced: isForced)
            .reasonToKeep(fleet.site(named: "www"), fleet)
    }

    @Test func onlyAWeakerKeyOfTheTwoFamiliesHasAReplacement() {
        let names = ["P-224", "P-256", "P-384", "P-521", "RSA-2048", "RSA-3072", "RSA-4096", "Ed25519", "ML-DSA-44"]
        #expect(names.map(TLSKeyType.replacing) == [.p384, .p384, nil, nil, .rsa3072, nil, nil, nil, nil])
        #expect(TLSKeyType.allCases.allSatisfy { $0.kind.name == $0.rawValue })
    }

    @Test func aServerWithoutCiphersStopsAChangeOfFamily() throws {
        report(families: "EC")
        #expect(failureMessage { _ = try reasonToKeep(.rsa3072) }.contains("cannot serve RSA-3072: web1"))
        #expect(try reasonToKeep(.rsa3072, isForced: true) == nil && reasonToKeep(.p384) == nil)
        #expect(try reasonToKeep(.p256)?.contains("already has") == true)
    }

    @Test func aServerCanRuleOutP384ForAnECKey() throws {
        report(families: "RSA")
        #expect(failureMessage { _ = try reasonToKeep(.p384) }.contains("cannot serve P-384: web1"))
    }

    @Test func aFallbackStopsAChange() throws {
        report(families: "EC RSA", hasFallback: true)
        #expect(failureMessage { _ = try reasonToKeep(.p384) }.contains("has a fallback KMS"))
    }

    @Test func aPinnedKeyChangesOnlyAloneAndByForce() throws {
        try choose(.keep)
        report(families: "EC RSA")
        #expect(failureMessage { _ = try reasonToKeep(.p384) }.contains("it is pinned"))
        #expect(try reasonToKeep(.p384, isForced: true, isForMany: true)?.contains("it is pinned") == true)
        #expect(try reasonToKeep(.p384, isForced: true) == nil)
    }

    @Test func noPublicCAGetsAnMLDSAKey() {
        report(families: "EC RSA MLDSA")
        #expect(failureMessage { _ = try reasonToKeep(.mldsa65) }.contains("no public CA"))
    }

    /// Otherwise the renewer would certify the key of the interrupted command.
    @Test func aPendingKeyOfAnotherTypeIsReplaced() throws {
        _ = try kms.replace(key: "www", as: .p384)
        #expect(try reasonToKeep(.p256) == nil && reasonToKeep(.p384) == nil)
    }

    @Test func anImportedKeyTakesTheDefaultUnlessSomethingNeedsItsType() throws {
        func type(_ change: (inout SiteRecord) -> Void = { _ in }) throws -> TLSKeyType? {
            var record = SiteRecord(.renewer)
            change(&record)
            return try KeyTypeRule(replacing: web.kms.key("www"), in: kms).typeAfterImport(ofKey: "www", record)
        }
        report(families: "EC RSA")
        web.kms.hasPagedInventory = true
        #expect(try type() == nil)
        web.kms.isExportable = false
        web.kms.importedVersions = []
        #expect(try type() == nil)
        web.kms.importedVersions = [0]
        #expect(try type() == .p384)
        #expect(try type { $0.preferences.keepsKeyType = true } == nil && type { $0.hasFallback = true } == nil)
        report(families: "EC RSA", hasFallback: true)
        #expect(try type() == nil)
        report(families: "EC RSA")
        web.kms.hasPagedInventory = false
        #expect(try type() == nil)
    }

    /// In Transit, the new key has another name.
    @Test func anOlderServerKeepsATransitKeysType() throws {
        web.kms.hasPagedInventory = false
        let rule = try KeyTypeRule(replacing: web.kms.key("www"), in: web.kms)
        #expect(rule.obstacle(to: .p384, among: [("web1", nil)])?.message.contains("web1") == true)
        #expect(rule.obstacle(to: .p384, among: [("web1", "EC")]) == nil)
    }
}
