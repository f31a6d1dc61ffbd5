// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSChains
import KMSServing
import KMSSites
import OpenSSLCrypto
import TestSupport
import Testing

/// Which sites an adoption selects, and which it leaves as they are.
struct AdoptionPlanTests {
    typealias Case = SimulatedOperator.Case

    private static let encryptedKey = """
        -----BEGIN ENCRYPTED PRIVATE KEY-----
        MIHrMFYGCSqGSIb3DQEFDTBJMCgGCSqGSIb3DQEFDDAbBAh+PcqtT8czlgIBATAM
        BggqhkiG9w0CCQUAMB0GCWCGSAFlAwQBAgQQUgijr8MQEoAJuYH2FPyd8QSBkEdJ
        yHbS67P6OJf6zKHKd6LdvS5JJ4UZi4UWmaTHqQHqXwJGL+wt4ObNGE3SpC0fxQts
        9ac5feaW7JJjvZUYU0GucHzSMlDMjoEnqu0SROjt/Ds/2t8DP3ZuBzFAqnnHCeMY
        cMUgAmKTLGzKULSxs7RZZN3sXWfy4nHqO+lpbn5A0qPeHzIt2PJy05sg4c00nw==
        -----END ENCRYPTED PRIVATE KEY-----

        """

    static let obstacles: [Case] = [
        Case("A variable or inline data supplies its key") {
            try $0.writeBlock("a", certificate: "$host.crt", key: "$host.key")
        },
        Case("kms/a.key has a private key instead of a key reference") { try $0.addSite("a", keyFile: "kms/a.key") },
        Case("No certificate of its server block matches a.key") {
            try $0.write(SimulatedOperator.newKey().pem().text, to: "a.key")
        },
        Case("is encrypted. Put its passphrase into a regular file") { try $0.write(encryptedKey, to: "a.key") },
        Case("sites/a has a hard link") {
            try FileManager.default.linkItem(atPath: $0.path("sites/a"), toPath: $0.path("copy"))
        },
        Case("Its certificate is self-signed and its block has no host name") {
            let certificate = try $0.key().certificate(from: $0.web.clock.time, names: ["a.test"])
            try $0.write(CertificateChain(certificate, candidates: []), to: "a.crt")
            try $0.replace("a.test", by: "_", in: "sites/a")
        },
        Case("--except leaves it as it is") { $0.options.exceptions = ["a.test"] },
        Case("Its certificate is short-lived or from an ACME CA") { try $0.addSite("a", lifetime: 93 * day) },
        Case("The KMS has the site \"other\" for its names, which cannot replace it") {
            try $0.addRenewer()
            try $0.addKey("other")
            var chain = try $0.issue(["a.test"], for: $0.group.keys[0].privateKey, lifetime: 1)
            chain.notes.site = SiteRecord(.renewer)
            $0.group.chains["other"] = chain
            $0.web.clock.advance(days: 1)
        },
    ]

    @Test(arguments: obstacles)
    func aSkippedSiteDoesNotStopTheOther(_ obstacle: Case) throws {
        let admin = try SimulatedOperator(sites: ["a", "b"])
        try obstacle.change(admin)
        let plan = try admin.text(of: admin.adoption())
        admin.expect(plan.lowercased(), has: obstacle.text.lowercased())
        admin.expect(plan, has: "a.test: skipped")
        admin.expect(plan, has: "b.test:\n  Import the key")
        #expect(!plan.contains("sites/a:"), "\(plan)")
    }

    @Test func aNamedSiteIsTheOnlyOneAndIsNeverSkipped() throws {
        let admin = try SimulatedOperator(sites: ["a", "b", "c"])
        try admin.addSite("c", lifetime: 90 * day)
        admin.options.sites = ["a.test", "c.test"]
        admin.expectRefusal("cannot adopt c.test: its certificate is short-lived") { try admin.adopt() }
        admin.options.sites = ["d.test"]
        admin.expectRefusal("no TLS server block has the name \"d.test\"") { try admin.adopt() }
        admin.options.sites = ["A.test"]
        try admin.adopt()
        #expect(admin.keyNames == ["a-test"])
    }

    @Test func aMistypedExceptionAdoptsNothing() throws {
        let admin = try SimulatedOperator()
        admin.options.exceptions = ["b.test"]
        admin.expectRefusal("no TLS server block has the name \"b.test\"") { try admin.adopt() }
    }

    @Test func anUpstreamKeyIsReportedAndStays() throws {
        let admin = try SimulatedOperator()
        try admin.write(SimulatedOperator.newKey().pem().text, to: "client.key")
        try admin.addLine("proxy_ssl_certificate_key client.key;")
        admin.expect(try admin.adopt(), has: "client.key: skipped\n  No local handshake can verify a key for upstream")
        #expect(admin.keyNames == ["a-test"])
    }

    @Test func anEnginesLineChangesOnlyOnRequestAndItsPINIsNotShown() throws {
        let admin = try SimulatedOperator()
        try admin.addKey("a-test", admin.key())
        try admin.writeBlock("a", certificate: "a.crt", key: "\"engine:pkcs11:pkcs11:object=a-test?pin-value=4711pin\"")
        #expect(try admin.adoption().isEmpty)
        admin.options.takesEngineKeys = true
        let plan = try admin.text(of: admin.adoption())
        admin.expect(plan, has: "ssl_certificate_key engine:pkcs11:… -> kms/a-test.pem")
        #expect(!plan.contains("4711pin"))
    }

    @Test func theFileOfAnAgentIsAdopted() throws {
        let admin = try SimulatedOperator()
        try admin.adopt()
        try admin.write(admin.read("kms/a-test.pem"), to: "agent.pem")
        try admin.remove("kms")
        try admin.writeBlock("a", certificate: "agent.pem", key: "agent.pem")
        admin.useSelfRenewal()
        try admin.adopt()
        #expect(try admin.read("sites/a").contains("kms/a-test.pem") && admin.exists("agent.pem"))
    }

    @Test func blocksWithOneCertificateChangeTogether() throws {
        let admin = try SimulatedOperator()
        try admin.writeBlock("b", certificate: "a.crt", key: "a.key")
        admin.options.exceptions = ["b.test"]
        #expect(try admin.adoption().isEmpty)
        admin.options.exceptions = []
        admin.options.sites = ["a.test"]
        try admin.adopt()
        #expect(admin.web.needsKMS(for: "b.test"))
    }

    @Test func certificatesThatShareAKeyLineKeepTheirOwnChains() throws {
        let admin = try SimulatedOperator()
        try admin.addSite("b", key: admin.key())
        try admin.write("ssl_certificate_key a.key;", to: "sites/0")
        for site in ["a", "b"] { try admin.replace("ssl_certificate_key \(site).key;", by: "", in: "sites/" + site) }
        let before = admin.files
        admin.expect(try admin.adopt(), has: "a.test, b.test: adopted\n  The KMS signed a handshake")
        #expect(try admin.read("sites/0") == "ssl_certificate_key \(admin.path("kms/a-test.key"));")
        #expect(admin.group.chains.isEmpty)
        try admin.undo()
        #expect(admin.files == before)
    }

    @Test func aSecondServerFollowsTheGroupsKey() throws {
        let admin = try SimulatedOperator()
        try admin.addRenewer()
        try admin.addKey("first")
        try admin.storeChain(ofKey: "first", renewal: .renewer)
        try admin.adopt()
        #expect(admin.keyNames == ["first"] && admin.web.loaded?.der == admin.group.chains["first"]?.der)
    }

    @Test(arguments: [true, false])
    func aRevertedTemplateNeverReplacesTheNewerCertificate(isOriginalNewer: Bool) throws {
        let admin = try SimulatedOperator()
        let before = admin.files
        try admin.adopt()
        try admin.storeChain()
        _ = try admin.web.sync()
        var newest = admin.group.chains["a-test"]
        admin.group.chains = [:]
        if isOriginalNewer {
            let chain = try admin.issue(["a.test"], for: admin.key())
            try admin.write(chain, to: "a.crt")
            newest = chain
        }
        try admin.writeBlock("a", certificate: "a.crt", key: "a.key")
        try admin.adopt()
        #expect(admin.web.loaded?.der == newest?.der && admin.web.needsKMS(for: "a.test"))
        try admin.undo()
        #expect(admin.files["sites/a"] == before["sites/a"])
    }

    @Test func theUpgradeLeavesALaterAgentsFile() throws {
        let server = try FaultyServer(.adopted)
        try server.write(server.text(of: "kms/www.pem"), to: "kms-other.pem")
        try server.replace(
            "} }",
            with: "} server { listen 2 ssl; ssl_certificate kms-other.pem; ssl_certificate_key kms-other.pem; } }")
        let files = server.web.files
        SiteUpgrade.run(on: try Machine(server.web.nginx(), server.web.machineSettings()))
        #expect(server.web.files == files)
    }

    @Test func theUpgradeTakesAnAgentsFileThatSyncKeptCurrent() throws {
        let server = try FaultyServer(.joined)
        try FileManager.default.moveItem(atPath: server.web.path("kms/www.pem"), toPath: server.web.path("kms-www.pem"))
        try server.replace("kms/www.pem", with: "kms-www.pem")
        #expect(try server.web.sync() == nil)
        SiteUpgrade.run(on: try Machine(server.web.nginx(), server.web.machineSettings()))
        server.web.kms.stored = try server.web.issue()
        #expect(try server.web.sync()?.completed == .deploy && server.web.loaded?.der == server.web.kms.stored?.der)
    }

    /// An earlier release left `ssl_certificate` at the original file.
    @Test func theUpgradeCompletesAPartialAdoptionOnce() throws {
        let web = try SimulatedServer(.adopted, isListed: true, hasOwnKeyFile: true)
        func upgrade() throws { SiteUpgrade.run(on: try Machine(web.nginx(), web.machineSettings())) }
        let key = try Data(contentsOf: URL(filePath: web.path("www.key")))
        try key.write(to: URL(filePath: web.path("kms/www.pem")))
        let before = web.files
        try upgrade()
        #expect(web.files.filter { !$0.key.contains("lock") } == before)
        try FileManager.default.removeItem(atPath: web.path("kms/www.pem"))
        try upgrade()
        web.kms.stored = try web.issue()
        #expect(try web.sync()?.completed == .deploy && web.loaded?.der == web.kms.stored?.der)
        let upgraded = try Data(contentsOf: URL(filePath: web.path("nginx.conf")))
        // A template writes the old lines again.
        try web.configure(usesKMS: true)
        try upgrade()
        #expect(try web.sync()?.status.state == .reverted)
        try upgraded.write(to: URL(filePath: web.path("nginx.conf")))
        try Data(#require(web.loaded).pem()).write(to: URL(filePath: web.path("www.crt")))
        try SiteRelease(web.nginx(), sites: [], for: .undo).apply()
        #expect(try web.nginx().configuration.keys == ["www.key"])
    }
}
