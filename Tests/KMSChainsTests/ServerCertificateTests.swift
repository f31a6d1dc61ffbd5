// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

struct ServerCertificateTests {
    private let clock = ManualClock()

    private func certificate(_ key: PrivateKey? = nil) throws -> ServerCertificate {
        let key = try key ?? PrivateKey.generateEC(.nistP256, in: TestContext.get())
        return try ServerCertificate([key.certificate(from: clock.time)], rules: CertificateRules { clock.time })
    }

    @Test func itIsValidUntilItsLastSecond() throws {
        let certificate = try certificate()
        clock.advance(days: 90)
        try certificate.check(host: "www.example.com")
        clock.advance(seconds: 1)
        let failure = #expect(throws: ChainProblem.self) { try certificate.check(host: "www.example.com") }
        #expect(failure?.cause == .expired && failure?.message.hasPrefix("the certificate expired") == true)
    }

    @Test func itMustCoverTheHost() throws {
        let certificate = try certificate()
        #expect(throws: ChainProblem.self) { try certificate.check(host: "shop.example.com") }
    }

    @Test func tlsMustSupportItsCurve() throws {
        let certificate = try certificate(PrivateKey.generateEC(.secP256K1, in: TestContext.get()))
        #expect(throws: ChainProblem.self) { try certificate.check(host: nil) }
    }

    @Test(arguments: [(50, false, false), (60, true, false), (77, true, true)])
    func renewalComesBeforeTheWarning(days: Int, isDue: Bool, isNearEnd: Bool) throws {
        let certificate = try certificate()
        clock.advance(days: days)
        #expect((certificate.untilRenewal == 0) == isDue && certificate.isNearEnd == isNearEnd)
    }
}
