// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSites
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

struct DeploymentTests {
    private let clock = ManualClock()
    private let kms: MemoryKMS
    private let folder: ConfigurationFolder

    init() throws {
        (kms, folder) = (try MemoryKMS(), try ConfigurationFolder())
        try issue()
    }

    private func issue() throws {
        kms.stored = try CertificateChain(kms.versions[0].certificate(from: clock.time), candidates: [])
    }

    private func deployment(test: String = "true", reload: String = "true") throws -> Deployment {
        Deployment(
            key: "www", store: ChainStore(file: nil), output: folder.path + "/www.pem",
            server: WebServer(test: test, reload: reload),
            rules: try CertificateRules { clock.time }, connect: { kms })
    }

    @Test func aFailedReloadIsRepeatedOnce() throws {
        #expect(throws: CommandFailure.self) { try deployment(reload: "false").run() }
        #expect(try deployment().run() == .installed)
        #expect(try deployment().run() == .unchanged)
    }

    @Test func anExpiredCertificateIsNotInstalled() throws {
        clock.advance(days: 91)
        let failure = #expect(throws: CommandFailure.self) { try deployment().run() }
        #expect(try failure?.code.exit.agent.status == 65 && deployment().served == nil)
    }

    @Test(arguments: [(89, true), (91, false)])
    func aFailedTestRestoresOnlyAValidCertificate(days: Int, isRestored: Bool) throws {
        #expect(try deployment().run() == .installed)
        let old = kms.stored
        clock.advance(days: days)
        try issue()
        #expect(throws: CommandFailure.self) { try deployment(test: "false").run() }
        #expect(try CertificateChain(file: folder.path + "/www.pem").expiry == (isRestored ? old : kms.stored)?.expiry)
    }
}
