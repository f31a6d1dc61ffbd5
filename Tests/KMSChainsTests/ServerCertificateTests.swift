// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
import KMSModel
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

    @Test func eachFlawIsRefusedWithItsCause() throws {
        let key = try PrivateKey.generateEC(.nistP256, in: TestContext.get())
        let now = clock.time
        let root = try TestCA("Root")
        let issuer = try TestCA("Issuer", by: root)
        let expired = try TestCA("Issuer", by: root, key: issuer.key, until: now.seconds - 1)
        let subordinate = try TestCA("Subordinate", by: issuer)
        let weakKey = try PrivateKey.generateRSA(bits: 1_024, exponent: 65_537, in: key.context)
        let leaf = try key.certificate(from: now, by: issuer)
        let cases: [(chain: [Certificate], cause: String)] = [
            ([leaf, issuer.certificate], "none"),
            ([leaf, expired.certificate], "certificate 2 of the chain expired"),
            ([leaf, root.certificate], "not in order"),
            ([try key.certificate(from: Timestamp(seconds: now.seconds + 1))], "not valid before"),
            ([try weakKey.certificate(from: now, by: issuer)], "weak key"),
            ([try key.certificate(from: now, by: issuer, hash: .sha1)], "weak signature"),
            (
                [try key.certificate(from: now, extensions: [.extendedKeyUsage([.clientAuthentication])])],
                "not for TLS servers"
            ),
            ([try key.certificate(from: now, extensions: [.keyUsage([.keyAgreement])])], "lacks digitalSignature"),
            (
                [try key.certificate(from: now, by: subordinate), subordinate.certificate, issuer.certificate],
                "constraints"
            ),
        ]
        for (chain, cause) in cases {
            var message = "none"
            do {
                try ServerCertificate(chain, rules: CertificateRules { now }).check(host: nil)
            } catch let problem as ChainProblem {
                message = problem.message
            }
            #expect(message.contains(cause))
        }
    }

    @Test func itIsForOnlyItsOwnKey() throws {
        let keys = try (0..<2).map { _ in try PrivateKey.generateEC(.nistP256, in: TestContext.get()) }
        let certificate = try certificate(keys[0])
        #expect(try keys.map { try certificate.isOf(publicKey: $0.subjectPublicKeyInfo()) } == [true, false])
    }
}
