// SPDX-License-Identifier: Apache-2.0
import KMSChains
import TestSupport
import Testing

/// An adoption ends another client's renewal only if something else renews the site, and nothing is lost.
struct TakeoverTests {
    typealias Case = SimulatedOperator.Case

    private static let renewalFile = "/etc/letsencrypt/renewal/a.conf"
    private let admin: SimulatedOperator

    /// certbot renews the site "a".
    init() throws {
        admin = try SimulatedOperator()
        let files = "privkey = \(admin.path("a.key"))\nfullchain = \(admin.path("a.crt"))\n"
        try admin.write(files + "server = \(admin.web.server)\nauthenticator = nginx\n", to: Self.renewalFile)
        admin.useSelfRenewal()
    }

    private static func addSetting(_ line: String, _ admin: SimulatedOperator) throws {
        try admin.write(admin.read(renewalFile) + line, to: renewalFile)
    }

    @Test func certbotStopsRenewingUntilAnUndo() throws {
        try Self.addSetting("renew_hook = systemctl reload nginx", admin)
        admin.web.failingNames = ["a.test"]
        admin.expectRefusal("the test renewal of a.test failed", imports: true) { try admin.adopt() }
        #expect(admin.exists(Self.renewalFile))
        admin.web.failingNames = []
        try admin.adopt()
        #expect(!admin.exists(Self.renewalFile) && admin.exists(Self.renewalFile + ".kmsctl-disabled"))
        try admin.undo()
        #expect(admin.exists(Self.renewalFile))
    }

    @Test func anUndoSaysThatCertbotStaysDisabled() throws {
        try admin.adopt()
        let key = try admin.read("a.key")
        try admin.remove("a.key")
        try admin.write(key, to: "other.key")
        try admin.writeBlock("a", certificate: "a.crt", key: "other.key")
        admin.expect(try admin.text(of: admin.release()), has: "The former ACME client stays disabled")
        try admin.undo()
        #expect(!admin.exists(Self.renewalFile))
    }

    @Test func withoutRenewalCertbotMustKeepTheKey() throws {
        admin.options.email = nil
        admin.options.acmeServer = nil
        admin.expectRefusal("certbot renews it, and would write a certificate for another key") { try admin.adopt() }
        admin.options.acceptsNoRenewal = true
        try admin.adopt()
        #expect(admin.exists(Self.renewalFile) && admin.group.chains["a-test"]?.notes.isSnapshot == true)
    }

    static let losses: [Case] = [
        Case("would lose the hook") { try addSetting("renew_hook = systemctl reload postfix", $0) },
        Case("cli.ini") { try $0.write("deploy-hook = scp a.crt mail:", to: "/etc/letsencrypt/cli.ini") },
        Case("a command in /etc/crontab") {
            try $0.write("0 0 * * * root certbot renew && service postfix reload", to: "/etc/crontab")
        },
        Case("would lose the setting must_staple") { try addSetting("must_staple = True", $0) },
        Case("would lose the setting must_staple = true in /etc/letsencrypt/cli.ini") {
            try $0.write("must-staple", to: "/etc/letsencrypt/cli.ini")
        },
        Case("would lose the setting autorenew = False") { try addSetting("autorenew = False", $0) },
        Case("would lose the setting of_a_later_certbot in") { try addSetting("of_a_later_certbot = secret", $0) },
        Case("would lose the setting reuse_key") {
            try addSetting("reuse_key = True", $0)
            try $0.addRenewer()
        },
        Case("would lose the hook manual_auth_hook") {
            try $0.replace(
                "= nginx", by: "= manual\npref_challs = http-01,\nmanual_auth_hook = /opt/publish", in: renewalFile)
            try $0.addRenewer()
        },
        Case("would lose the setting installer = apache") { try addSetting("installer = apache", $0) },
        Case("would lose its ACME account") { try addSetting("account = missing", $0) },
        Case("would lose new certificates for /etc/mail.conf") {
            try $0.write("cert = " + $0.path("a.crt"), to: "/etc/mail.conf")
        },
    ]

    @Test(arguments: losses)
    func aLossNeedsConsent(_ loss: Case) throws {
        try loss.change(admin)
        admin.expectRefusal(loss.text) { try admin.adoption() }
        admin.options.acceptsLoss = true
        admin.expect(try admin.text(of: admin.adoption()), has: "Take over from certbot")
    }

    @Test func aServerThatRenewsByItselfKeepsAReusedKey() throws {
        try Self.addSetting("reuse_key = True\nkey_type = ecdsa\nmust_staple = False", admin)
        admin.expect(try admin.text(of: admin.adoption()), has: "Take over from certbot")
    }

    @Test func theReasonOfASkipShowsWithoutAServerFile() throws {
        try Self.addSetting("must_staple = True", admin)
        try admin.addRenewer()
        admin.hasImportCredential = false
        admin.expectRefusal("would lose the setting must_staple") { try admin.adoption() }
    }

    @Test func anEarlierCertificateOfAReusedKeyIsRecorded() throws {
        let earlier = try admin.issue(["a.test"], for: admin.key())
        try admin.write(earlier, to: "/etc/letsencrypt/archive/a/cert1.pem")
        try admin.write(
            admin.issue(["a.test"], for: SimulatedOperator.newKey()), to: "/etc/letsencrypt/archive/a/cert2.pem")
        try Self.addSetting("archive_dir = " + admin.path("/etc/letsencrypt/archive/a"), admin)
        try admin.addRenewer()
        try admin.adopt()
        #expect(admin.group.chains["a-test"]?.history.dropFirst().map(\.serial) == [earlier.serial])
    }

    @Test func aSkippedSiteIsAFailureUnlessItIsExcepted() throws {
        try Self.addSetting("must_staple = True", admin)
        try admin.addSite("b")
        #expect(try admin.adoption().report.omission?.message == "a.test is skipped")
        admin.options.exceptions = ["a.test"]
        #expect(try admin.adoption().report.omission == nil)
    }

    static let obstacles: [Case] = [
        Case("its renewal needs another challenge than HTTP") {
            try $0.replace("= nginx", by: "= manual\npref_challs = dns-01,", in: renewalFile)
        },
        Case("/etc/cron.d/order would start certbot for it, and order a certificate at every run") {
            try $0.write("0 0 * * * root certbot certonly -d a.test", to: "/etc/cron.d/order")
        },
        Case("lego renews it, and kmsctl cannot stop that") {
            try $0.remove(renewalFile)
            try $0.write("{}", to: "/etc/lego/certificates/a.json")
            try $0.write($0.read("a.crt"), to: "/etc/lego/certificates/a.crt")
        },
        Case("its renewal needs another challenge than HTTP. Adopt it") {
            try $0.replace("= nginx", by: "= dns-route53", in: renewalFile)
        },
        Case("the ACME server of its CA") {
            try $0.remove(renewalFile)
            try $0.addSite("a", lifetime: 90 * day)
            $0.options.acmeServer = nil
        },
        Case("the renewer has no DNS provider") {
            try $0.addRenewer()
            try $0.addSite("a", names: ["a.test", "*.a.test"])
        },
        Case("NGINX does not listen on port 80") {
            try $0.addRenewer()
            try $0.remove("sites/http")
        },
        Case("this credential cannot store its chain for the renewer") {
            try $0.addRenewer()
            $0.hasImportCredential = false
        },
        Case("another certificate has the same key") {
            try $0.addRenewer()
            try $0.addSite("b", key: $0.key())
        },
        Case("still renews the site \"a-test\" by itself") {
            try $0.addRenewer()
            try $0.addKey("a-test", $0.key())
            try $0.storeChain(renewal: .server)
        },
        Case("the KMS has the site \"a-test\" as one that the renewer does not renew") {
            try $0.addRenewer()
            try $0.addKey("a-test", $0.key())
            try $0.storeChain(renewal: .manual)
        },
    ]

    @Test(arguments: obstacles)
    func noSiteIsAdoptedThatWouldStopRenewing(_ obstacle: Case) throws {
        admin.options.acceptsLoss = true
        try obstacle.change(admin)
        admin.expectRefusal(obstacle.text) { try admin.adoption() }
    }

    @Test func theRenewerTakesOverOnlyWithAStoredChain() throws {
        try admin.addRenewer()
        admin.importing.isDenied = { operation, _ in operation == .store }
        admin.expectRefusal("the KMS denies the operation \"store\"", imports: true) { try admin.adopt() }
        #expect(admin.exists(Self.renewalFile))
        admin.importing.isDenied = { _, _ in false }
        try admin.adopt()
        let record = admin.group.chains["a-test"]?.notes.site
        #expect(record?.renewal == .renewer && record?.adoptedBy == "web1" && record?.acmeServer == admin.web.server)
        #expect(!admin.exists(Self.renewalFile))
        admin.expect(try admin.read("sites/http"), has: "include ")
    }

    @Test func aHandoverToTheRenewerEndsTheServersOwnRenewal() throws {
        let block = try admin.read("sites/a")
        try admin.adopt()
        #expect(admin.exists("kms/a-test.crt"))
        try admin.addRenewer()
        admin.group.chains = [:]
        try admin.adopt()
        #expect(!admin.exists("kms/a-test.crt") && admin.group.chains["a-test"]?.notes.site?.renewal == .renewer)
        try admin.undo()
        #expect(try admin.read("sites/a") == block)
    }
}
