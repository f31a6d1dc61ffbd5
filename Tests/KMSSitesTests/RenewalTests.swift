// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSAdmin
import KMSChains
import KMSModel
import KMSRenewal
import KMSSupport
import OpenSSLCrypto
import TestSupport
import TestTiers
import Testing

private let hour: Int64 = 3_600
private let lifetimes: [Int64] = [12 * hour, 160 * hour, 47 * day, 90 * day, 365 * day]

/// The suite is also the CA. It certifies the newest version of the key.
final class RenewalTests: Issuer {
    enum Fault: CaseIterable { case refusesOrders, wrongName, untrusted, alwaysSuggestsRenewal }

    private let clock = ManualClock()
    private let kms: MemoryKMS
    private let folder: ConfigurationFolder
    private let ca: TestCA
    private var orders: [Int64] = []
    private var lifetime = 90 * day
    private var fault: Fault?
    /// The suggested window, in percent of the lifetime.
    private var window: ClosedRange<Int64>?
    /// The error of the renewal machine's clock, and who reports the true time.
    private var skew: Int64 = 0
    private var timeSource = "CA"
    private var options = Renewal.Options()
    /// Replaces the certificate that the CA would issue.
    private var issue: ((PrivateKey) throws -> Certificate)?
    var server = "production"
    var settings: [String] { [server] }

    init() throws {
        (kms, folder, ca) = (try MemoryKMS(), try ConfigurationFolder(), try TestCA("CA"))
        options.names = [.dns("www.example.com")]
    }

    func checkReady() {}

    func revoke(_ chain: CertificateChain, reason: Int, in directory: String) {
        Issue.record("a renewal revokes nothing")
    }

    func revoke(_ chain: CertificateChain, signedBy sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws {
        throw CommandFailure(.issuance, "this CA revokes nothing")
    }

    func advice(on chain: CertificateChain?) -> RenewalAdvice {
        let start = chain?.validity.lowerBound ?? 0
        let suggested = window.map { start + lifetime * $0.lowerBound / 100...start + lifetime * $0.upperBound / 100 }
        return RenewalAdvice(
            clockOffset: timeSource == "CA" ? -skew : nil, window: fault == .alwaysSuggestsRenewal ? 0...1 : suggested)
    }

    func order(_ request: CSR, for names: [AlternativeName], in directory: String) throws -> Validation {
        orders.append(clock.time.seconds)
        guard fault != .refusesOrders else { throw CommandFailure(.issuance, "refused") }
        let key = try #require(kms.versions.last)
        var certificate =
            try issue?(key)
            ?? key.certificate(
                from: clock.time, names: fault == .wrongName ? ["other.test"] : names.map(\.text), lifetime: lifetime,
                by: fault == .untrusted ? nil : ca)
        if directory.hasSuffix("scratch"), issue == nil, fault != .untrusted {
            certificate = try ca.reissue(certificate, for: request)
        }
        try PrivateFile.makeFolder(of: directory + "/certificates/.")
        try Data(certificate.pem()).write(to: URL(filePath: directory + "/certificates/issued.crt"))
        return .complete
    }

    @discardableResult
    private func renew() throws -> Bool { try Renewal(job(), options).run() }

    private func job() throws -> RenewalJob {
        let context = try TestContext.get()
        let rules = CertificateRules(in: context, anchors: TrustAnchors([], in: context)) {
            Timestamp(seconds: self.clock.time.seconds + self.skew)
        }
        var job = RenewalJob(
            key: "www", store: ChainStore(file: nil),
            source: .acme(ACMESettings(options: try LegoOptions([]), stateDirectory: folder.path)),
            state: try RenewalState(directory: folder.path, key: "www"), rules: rules, connect: { self.kms })
        job.client = { _ in self }
        job.kmsTime = { self.timeSource == "KMS" ? self.clock.time.seconds : nil }
        return job
    }

    private var remaining: Int64 { (kms.stored?.expiry ?? 0) - clock.time.seconds }

    /// The seconds left at which the shipped rule KMSRenewalOverdue fires. The other expiry alerts fire no earlier.
    private func alertThreshold() throws -> Int64 {
        let file = URL(filePath: #filePath + "/../../../pkcs11-conf/prometheus/kms-alerts.yml").standardized
        let rule = try #require(
            try String(contentsOf: file, encoding: .utf8).firstMatch(
                of: #/(?s)KMSRenewalOverdue.*?< (\d+) \* 86400.*?>= ([\d.]+) /#))
        return try min(#require(Int64(rule.1)) * day, Int64(#require(Double(rule.2)) * Double(lifetime)))
    }

    /// The CA suggests nothing for four months, then an early window, and then one that is too late.
    @Test(.slow, arguments: lifetimes) func aYearWithoutAnAlert(lifetime: Int64) throws {
        self.lifetime = lifetime
        // Checking less often than hourly only makes it harder.
        let (threshold, step) = (try alertThreshold(), max(hour, lifetime / 40))
        for time in stride(from: 0, to: 365 * day, by: Int(step)) {
            window = [nil, 48...52, 95...99][Int(time / (122 * day))]
            try renew()
            clock.advance(seconds: Int(step))
            // The agents follow within six minutes.
            try #require(remaining - 360 > threshold)
        }
        #expect(zip(orders, orders.dropFirst()).allSatisfy { $1 - $0 > lifetime * 45 / 100 })
    }

    @Test(.slow, arguments: lifetimes.prefix(3), Fault.allCases)
    func aBrokenCA(lifetime: Int64, fault: Fault) throws {
        (self.lifetime, options.rotatesKey) = (lifetime, true)
        try renew()
        let first = kms.stored?.der
        (self.fault, orders) = (fault, [])
        clock.advance(seconds: Int(lifetime * 2 / 3))
        var remainingAtAlert: Int64?
        for _ in 0..<72 {
            if (try? renew()) == nil { remainingAtAlert = remainingAtAlert ?? remaining }
            #expect(remaining > 0 || fault != .alwaysSuggestsRenewal)
            clock.advance(seconds: Int(hour))
        }
        #expect(remainingAtAlert ?? 0 > lifetime / 4 || fault == .alwaysSuggestsRenewal)
        #expect(orders.count > 1 && zip(orders, orders.dropFirst(5)).allSatisfy { $1 - $0 > day })
        guard fault != .alwaysSuggestsRenewal else { return }
        #expect(kms.stored?.der == first && kms.versions.count == 2)
        self.fault = nil
        clock.advance(days: 2)
        #expect(try renew())
    }

    @Test(arguments: [("CA", 1), ("KMS", 1), ("nobody", 2)]) func aFastClock(timeSource: String, expectedOrders: Int)
        throws
    {
        options.rotatesKey = true
        try renew()
        (self.timeSource, skew) = (timeSource, 70 * day)
        for _ in 0..<10 {
            #expect((try? renew()) == (timeSource == "CA" ? false : nil))
            clock.advance(days: 1)
        }
        skew = 0
        try renew()
        #expect(orders.count == expectedOrders && kms.versions.count == expectedOrders)
    }

    @Test(arguments: ["CA", "nobody"]) func aSlowClockOrdersOnce(timeSource: String) throws {
        (self.timeSource, skew) = (timeSource, -180)
        for _ in 0..<5 {
            _ = try? renew()
            clock.advance(seconds: 60)
        }
        #expect(orders.count == 1 && kms.stored != nil)
    }

    @Test(arguments: [(1, 2), (60, 3)])
    func aCertificateThatWasNotStoredIsReusedUntilItIsDue(days: Int, expectedOrders: Int) throws {
        try renew()
        clock.advance(days: 60)
        (kms.canStore, options.rotatesKey) = (false, true)
        #expect(throws: CommandFailure.self) { try self.renew() }
        clock.advance(days: days)
        kms.canStore = true
        #expect(try renew())
        #expect(orders.count == expectedOrders && kms.versions.count == 2)
    }

    @Test func anotherServerMakesItDueAndEndsTheBackoff() throws {
        try renew()
        (server, fault, options.names) = ("broken", .refusesOrders, [])
        for _ in 0..<10 { #expect(throws: CommandFailure.self) { try self.renew() } }
        (server, fault) = ("other", nil)
        #expect(try [renew(), renew()] == [true, false] && orders.count == 5)
    }

    @Test func aCertificateThatWasNotOrderedOrIsADowngradeIsNotStored() throws {
        try renew()
        let first = kms.stored?.der
        let now = clock.time
        let earlier = Timestamp(seconds: now.seconds - 70 * day)
        let cases: [(cause: String, issue: (PrivateKey) throws -> Certificate)] = [
            ("no certificate that matches the key", { [ca] _ in try ca.key.certificate(from: now, by: ca) }),
            ("lacks a requested name", { [ca] in try $0.certificate(from: now, names: ["*.example.com"], by: ca) }),
            ("already due", { [ca] in try $0.certificate(from: earlier, by: ca) }),
            ("expired", { [ca] in try $0.certificate(from: earlier, lifetime: day, by: ca) }),
            ("no path to the current trust anchor", { try $0.certificate(from: now, by: TestCA("Staging")) }),
        ]
        options.isForced = true
        for (cause, issue) in cases {
            self.issue = issue
            #expect(failureMessage { try renew() }.contains(cause) && kms.stored?.der == first, "\(cause)")
        }
        options.allowsDowngrade = true
        #expect(try renew() && kms.stored?.notes.downgradeAllowedAt != nil)
    }

    @Test(arguments: ["--domain lacks", "as compromised", "is disabled"])
    func nothingIsOrderedForFewerNamesOrAnUnfitKey(cause: String) throws {
        try renew()
        switch cause {
        case "--domain lacks": options.names = [.dns("example.com")]
        case "is disabled": kms.disabledVersions = [0]
        default: try RenewalState(directory: folder.path, key: "www").markKeyCompromised(of: #require(kms.stored))
        }
        options.isForced = true
        #expect(failureMessage { try renew() }.contains(cause))
        #expect(failureMessage { _ = try job().test(options) }.contains(cause) && orders.count == 1)
    }

    @Test func aTestOrderChangesNeitherKeyNorCertificate() throws {
        try renew()
        let first = kms.stored?.der
        options.rotatesKey = true
        #expect(try job().test(options).chain.der != first && kms.stored?.der == first && kms.versions.count == 1)
    }

    @Test func onlyARealOrderEndsARealOrdersFailure() throws {
        try renew()
        options.isForced = true
        fault = .refusesOrders
        #expect(failureMessage { try renew() } == "refused")
        #expect(failureMessage { _ = try job().test(options) } == "refused")
        fault = nil
        _ = try job().test(options)
        #expect(try job().lastFailure()?.remedy?.contains("`kmsctl site renew www`") == true)
        #expect(try renew() && job().lastFailure() == nil)
    }

    @Test func failedOrdersAreLimitedToFiveADayAndShareOneNewKey() throws {
        try renew()
        clock.advance(days: 60)
        fault = .refusesOrders
        options.rotatesKey = true
        for _ in 0..<24 {
            _ = try? renew()
            clock.advance(seconds: Int(hour))
        }
        #expect(orders.count == 1 + 5 && kms.versions.count == 2)
    }

    @Test(arguments: [(nil, 50, 60), (40...41, 35, 37), (95...99, 67, 68)] as [(ClosedRange<Int64>?, Int, Int)])
    func aCertificateIsDueByItsLifetimeOrTheCAsAdvice(window: ClosedRange<Int64>?, early: Int, due: Int) throws {
        self.window = window
        try renew()
        clock.advance(days: early)
        #expect(try !renew())
        clock.advance(days: due - early)
        #expect(try renew() && kms.versions.count == 1)
    }

    @Test func aStandbyCausesNoOrder() {
        kms.isAtFallbackNode = true
        let failure = #expect(throws: CommandFailure.self) { try self.renew() }
        #expect(failure?.code == .unreachable && orders.isEmpty)
    }

    @Test(arguments: [
        ("2001-09-09T01:46:40Z", true), ("2001-09-09T01:46:40.123456789Z", true), ("2001-09-08T18:46:40-07:00", true),
        ("2003-01-01T00:00:00Z", false), ("", false), ("-9999999999999999999-01-01T00:00:00Z", false),
    ])
    func aSuggestedWindow(start: String, isValid: Bool) {
        let body = #"{"suggestedWindow": {"start": "\#(start)", "end": "2002-01-01T00:00:00Z"}}"#
        #expect(RenewalAdvice.window(in: Array(body.utf8))?.lowerBound == (isValid ? 1_000_000_000 : nil))
    }
}
