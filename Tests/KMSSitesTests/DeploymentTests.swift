// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSServing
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

    @Test func aFileWithOtherContentIsNotOverwritten() throws {
        for (text, cause) in [
            (try kms.versions[0].pem().text, "a private key"), ("events {}", "a key reference and its chain"),
        ] {
            let file = try folder.write(text, to: "www.pem")
            #expect(failureMessage { _ = try deployment().run() }.contains(cause))
            #expect(try GivenFile(path: file).bytes == Array(text.utf8))
        }
    }

    @Test func aStandbysOlderChainIsIgnored() throws {
        let old = kms.stored
        clock.advance(days: 1)
        try issue()
        #expect(try deployment().run() == .installed)
        kms.stored = old
        kms.isAtFallbackNode = true
        #expect(try deployment().run() == .unchanged)
        kms.isAtFallbackNode = false
        #expect(try deployment().run() == .installed)
    }

    @Test func neitherAPlaceholderNorAnOutdatedCopyIsInstalled() throws {
        var copy = try #require(kms.stored)
        copy.notes.site = SiteRecord(.server)
        copy.notes.isSnapshot = true
        let rules = try CertificateRules { clock.time }
        let placeholder = try CertificateChain.placeholder(for: copy.publicKeyInfo, names: copy.names, rules: rules)
        for (chain, cause) in [(copy, "not the current one"), (placeholder, "only a placeholder")] {
            kms.stored = chain
            #expect(failureMessage { _ = try deployment().run() }.contains(cause))
            #expect(try deployment().served == nil)
        }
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
