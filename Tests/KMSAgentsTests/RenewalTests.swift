// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import Foundation
import KMSAdmin
import KMSAgents
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// The suite is also the CA. It certifies the newest version of the key for www.example.com.
final class RenewalTests: ACMEClient {
    private let clock = ManualClock()
    private let kms: MemoryKMS
    private let folder: ConfigurationFolder
    private var orders = 0

    init() throws { (kms, folder) = (try MemoryKMS(), try ConfigurationFolder()) }

    func whileLocked(_ body: () throws -> Bool) throws -> Bool { try body() }

    func run(_ request: String) throws {
        orders += 1
        let certificate = try #require(kms.versions.last).certificate(from: clock.time)
        try folder.write(String(decoding: certificate.pem(), as: UTF8.self), to: "issued.crt")
    }

    func certificates(for key: Sobject) -> [Issued] {
        let path = folder.path + "/issued.crt"
        return (try? CertificateChain(file: path)).map { [(path, $0)] } ?? []
    }

    @discardableResult
    private func renew(name: String = "www.example.com", rotatesKey: Bool = false) throws -> Bool {
        try Renewal(
            key: "www", names: [.dns(name)], rotatesKey: rotatesKey, isForced: false, store: ChainStore(file: nil),
            acme: self, rules: CertificateRules { self.clock.time }, connect: { self.kms }
        ).run()
    }

    @Test(arguments: [false, true]) func aYearOfDailyRuns(rotatesKey: Bool) throws {
        for _ in 0..<365 {
            try renew(rotatesKey: rotatesKey)
            #expect(try #require(kms.stored).expiry > clock.time.seconds + 30 * day)
            clock.advance(days: 1)
        }
        #expect((7...8).contains(orders))
        #expect(kms.versions.count == (rotatesKey ? orders : 1))
    }

    @Test(arguments: [(1, 2), (60, 3)])
    func aCertificateThatWasNotStoredIsReusedUntilItIsDue(days: Int, expectedOrders: Int) throws {
        try renew()
        clock.advance(days: 60)
        kms.canStore = false
        #expect(throws: CommandFailure.self) { try self.renew(rotatesKey: true) }
        clock.advance(days: days)
        kms.canStore = true
        #expect(try renew(rotatesKey: true))
        #expect(orders == expectedOrders && kms.versions.count == 2)
    }

    @Test func aCertificateWithoutTheNameIsNotStored() {
        let failure = #expect(throws: CommandFailure.self) { try self.renew(name: "shop.example.com") }
        #expect(failure?.code == .issuance && kms.stored == nil)
    }

    @Test func aStandbyCausesNoOrder() {
        kms.isAtFallbackNode = true
        let failure = #expect(throws: CommandFailure.self) { try self.renew() }
        #expect(failure?.code == .unreachable && orders == 0)
    }
}
