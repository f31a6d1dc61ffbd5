// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSFleet
import KMSModel
import KMSServing
import KMSSites
import TestSupport
import Testing

/// `kmsctl nginx delete-key-files` never deletes the last usable copy of a key, or a file that is in use.
struct KeyFileDeletionTests {
    typealias Case = SimulatedOperator.Case

    private let admin: SimulatedOperator

    init() throws {
        admin = try SimulatedOperator()
        admin.group.backup = Self.backup(afterKeys: 1)
    }

    private func deletion(allowing options: [String] = [], sites: [String] = []) throws -> KeyFileDeletion {
        let overrides = KeyFileDeletion.Overrides(
            used: options.contains("--allow-used"), changed: options.contains("--allow-changed"),
            noBackup: options.contains("--allow-no-backup"))
        return try KeyFileDeletion(admin.web.nginx(), sites: sites, overrides) { _ in admin.web.session() }
    }

    private static func backup(afterKeys seconds: Int64) -> LastBackup {
        LastBackup(startedAt: Timestamp(seconds: MemoryKMS.Group.creationTime + seconds), hasFailed: false)
    }

    @Test func onlyTheKeyFileOfTheNamedSiteIsDeleted() throws {
        try admin.addSite("b")
        try admin.adopt()
        var expected = admin.files
        let planned = try deletion(sites: ["a.test"])
        #expect(admin.files == expected)
        admin.expect(try admin.run(planned), has: "Next, replace the imported keys (a-test).")
        expected["a.key"] = nil
        #expect(admin.files == expected)
    }

    static let obstacles: [Case] = [
        Case("mail.conf appears to use it. See `kmsctl help service add`. If the file is not used, add --allow-used") {
            try $0.write("key = " + $0.path("a.key"), to: "/etc/mail.conf")
        },
        Case(
            "postgresql.auto.conf appears to use it. See `kmsctl help service add`. If the file is not used, add --allow-used"
        ) {
            try $0.write("data_directory = '\($0.path("/data"))'", to: "/etc/postgresql/15/main/postgresql.conf")
            try $0.write("ssl_key_file = '\($0.path("a.key"))'", to: "/data/postgresql.auto.conf")
        },
        Case("It has changed since the adoption. If nothing needs its content, add --allow-changed") {
            try $0.write(SimulatedOperator.newKey().pem().text, to: "a.key")
        },
        Case("If it has one with this key, add --allow-no-backup") { $0.group.backup = nil },
        Case("does that soon. Or add --allow-no-backup") {
            $0.group.backup = LastBackup(startedAt: nil, hasFailed: false)
        },
        Case("does that soon. Or add --allow-no-backup") { $0.group.backup = backup(afterKeys: -1) },
        Case("does that soon. Or add --allow-no-backup") { $0.group.backup = backup(afterKeys: 0) },
        Case("as backup.md says. Or add --allow-no-backup") { $0.group.backup?.isOnDataDisk = true },
        Case("names the cause. Or add --allow-no-backup") { $0.group.backup?.failedCopies = ["/backup"] },
        Case("COPY` there. Or add --allow-no-backup") { $0.group.backup?.hasMasterKeyOnDataDisk = true },
    ]

    @Test(arguments: obstacles)
    func aFileIsKeptWithoutItsOwnOption(_ obstacle: Case) throws {
        try admin.adopt()
        try obstacle.change(admin)
        let options = ["--allow-used", "--allow-changed", "--allow-no-backup"]
        let refused = try deletion(allowing: options.filter { !obstacle.text.hasSuffix($0) })
        admin.expect(try admin.run(refused), has: obstacle.text)
        #expect(admin.exists("a.key") && refused.report.omission != nil)
        try admin.run(deletion(allowing: options.filter(obstacle.text.hasSuffix)))
        #expect(!admin.exists("a.key"))
    }

    @Test func theOtherUsersAndCopiesOfABoughtCertificatesKeyAreNamed() throws {
        try admin.write("ssl_cert_file = " + admin.path("a.crt"), to: "/etc/postgresql.conf")
        try admin.write(admin.read("a.crt") + admin.read("a.key"), to: "/etc/haproxy/www.pem")
        try admin.write(SimulatedOperator.newKey().pem().text, to: "/etc/haproxy/other.pem")
        admin.expect(
            try admin.text(of: admin.adoption()), has: "Warning: /etc/postgresql.conf appears to use its files")
        try admin.adopt()
        let report = try admin.run(deletion(allowing: ["--allow-used"]))
        admin.expect(report, has: "/etc/haproxy/www.pem has one of these private keys too")
        #expect(!report.contains("other.pem"))
        let nginx = try admin.web.nginx()
        #expect(try KeyCopies.ofServedKeys(nginx) == [admin.path("/etc/haproxy/www.pem")])
        #expect(try FileUsers.readersOfOutdatedFiles(nginx).isEmpty)
        try admin.rotate()
        #expect(try KeyCopies.ofServedKeys(nginx).isEmpty && FileUsers.readersOfOutdatedFiles(nginx).count == 1)
    }

    @Test func aCopyThatAProgramNamesIsFoundAnywhere() throws {
        try admin.adopt()
        try admin.write(admin.read("a.key"), to: "/srv/tls/a.key")
        try admin.write("keyfile " + admin.path("/srv/tls/a.key"), to: "/etc/mosquitto/mosquitto.conf")
        admin.expect(try admin.run(deletion()), has: "/srv/tls/a.key has one of these private keys too")
    }

    @Test func aFileIsKeptUntilABackupIsTested() throws {
        try admin.adopt()
        admin.group.backup?.hasUntestedMasterKey = true
        admin.expect(try admin.run(deletion()), has: "kmsd test-backup")
        #expect(admin.exists("a.key"))
    }

    static let failures: [Case] = [
        Case("the KMS is down") { $0.web.isKMSUp = false },
        Case("there is no key \"a-test\"") { $0.group.keys = [] },
        Case("\"a-test\" is disabled or not active") { $0.group.keys[0].isEnabled = false },
        Case("\"a-test\" is not a private key that permits signing") { $0.group.keys[0].operations = [.verify] },
        Case("the KMS denies the operation \"sign\"") { $0.web.kms.isDenied = { operation, _ in operation == .sign } },
        Case("signing with \"a-test\"") { $0.group.keys[0].wrongSigner = try SimulatedOperator.newKey() },
        Case("a-test.pem does not refer to the current key \"a-test\"") {
            $0.group.keys = []
            try $0.addKey("a-test")
        },
        Case("Finish the key's rotation first") {
            $0.group.keys[0].isEnabled = false
            try $0.addKey("a-test")
        },
        Case("the adoption of a-test was interrupted") {
            try $0.replace("\"isPending\" : false", by: "\"isPending\" : true", in: "kms/sites.json")
        },
        Case("`nginx -t` fails without a.key") { try $0.addLine("proxy_ssl_certificate_key a.key;") },
    ]

    @Test(arguments: failures)
    func noOptionDeletesTheLastWorkingCopy(_ failure: Case) throws {
        try admin.adopt()
        try failure.change(admin)
        admin.expectRefusal(failure.text) {
            try admin.run(deletion(allowing: ["--allow-used", "--allow-changed", "--allow-no-backup"]))
        }
    }

    @Test func theServedVersionSufficesDuringARotation() throws {
        try admin.adopt()
        try admin.addKey("a-test")
        admin.expect(try admin.run(deletion()), has: "a.key: deleted")
    }

    @Test func aFileWithASecondKeyIsKept() throws {
        try admin.write(admin.read("a.key") + SimulatedOperator.newKey().pem().text, to: "a.key")
        try admin.adopt()
        admin.expect(try admin.run(deletion(allowing: ["--allow-changed"])), has: "It has another key too.")
        #expect(admin.exists("a.key"))
    }

    @Test func aFileThatChangesDuringTheQuestionIsKept() throws {
        try admin.addSite("b")
        try admin.adopt()
        let planned = try deletion()
        try admin.write(SimulatedOperator.newKey().pem().text, to: "a.key")
        admin.expect(try admin.run(planned), has: "a.key: skipped\n  It has changed since the adoption.")
        #expect(admin.exists("a.key") && !admin.exists("b.key"))
    }

    /// Makes `a.key` a link, as certbot's files are.
    private func adoptThroughLink() throws {
        try admin.write(admin.read("a.key"), to: "archive/1.pem")
        try admin.remove("a.key")
        try admin.link("a.key", to: "archive/1.pem")
        try admin.adopt()
    }

    @Test func aLinkIsDeletedWithItsFile() throws {
        try adoptThroughLink()
        try admin.run(deletion())
        #expect(!admin.exists("a.key") && !admin.exists("archive/1.pem"))
    }

    @Test func aLinkThatMovesDuringTheQuestionIsKept() throws {
        try adoptThroughLink()
        let planned = try deletion()
        try admin.write(SimulatedOperator.newKey().pem().text, to: "archive/2.pem")
        try admin.remove("a.key")
        try admin.link("a.key", to: "archive/2.pem")
        admin.expect(try admin.run(planned), has: "It has changed since the adoption.")
        #expect(admin.exists("a.key") && admin.exists("archive/1.pem"))
    }

    @Test func aFileThatIsKeptUnderAnotherNameStays() throws {
        try admin.addSite("b", key: admin.key())
        try admin.remove("b.key")
        try admin.link("b.key", to: "a.key")
        try admin.adopt()
        let planned = try deletion()
        try admin.remove("b.key")
        try admin.link("b.key", to: "b.crt")
        admin.expect(try admin.run(planned), has: "a.key: skipped\n  It is kept under another name too.")
        #expect(admin.exists("a.key"))
    }

    @Test func anInterruptedDeletionIsFinishedOrReverted() throws {
        try admin.adopt()
        try admin.web.run(killedAtCall: 1) { try admin.run(deletion()) }
        #expect(!admin.exists("a.key") && admin.exists(".a.key.kmsctl-removed"))
        admin.group.backup = Self.backup(afterKeys: 0)
        try admin.run(deletion())
        #expect(admin.exists("a.key"))
        try admin.web.run(killedAtCall: 1) { try admin.run(deletion(allowing: ["--allow-no-backup"])) }
        try admin.run(deletion(allowing: ["--allow-no-backup"]))
        #expect(!admin.files.keys.contains { $0.contains("a.key") })
    }

    @Test func aLostListIsNoProofThatTheFilesAreGone() throws {
        try admin.adopt()
        try admin.remove("kms/sites.json")
        admin.expect(try admin.run(deletion()), has: "sites.json names no key file for a-test. If one exists, delete")
    }

    /// The settings of other programs. DIR has only the file a.key.
    private static let uses = [
        "tls.key = \"DIR/a.key\"",
        "server { ssl_certificate_key DIR/a.key; }",
        "bind :443 ssl crt DIR/",
        "crt-base DIR\nbind :443 ssl crt a.key",
        "crt-base DIR/..\nbind :443 ssl crt a",
        "bind :443 ssl crt DIR/a",
        "ssl-load-extra-del-ext\nbind :443 ssl crt DIR/a.crt",
        "smtpd_tls_key_file = DIR/${myhostname}.key",
        "tls_privatekey = ${if exists{DIR/${lc:$tls_in_sni}.key}{DIR/${lc:$tls_in_sni}.key}}",
        "tls_privatekey = CERTS/a.key",
        "SSLCertificateKeyFile ../a/a.key",
        "SSLCertificateKeyFile ${KEYS}/a.key",
        "olcTLSCertificateKeyFile: DIR/a.key",
        "ssl_key = <DIR/a.key",
        "LoadCredential=tls:DIR/%i.key",
        "cp \"$keys\"/a.key /srv",
        "volumes:\n  - DIR:/certs:ro",
        "key = /var/absent/a/a.key",
        "\u{FEFF}cert_key=\"DIR/a.key\"\r\n",
    ]

    @Test func eachUserOfAFileIsFound() throws {
        let file = admin.path("/keys/a/a.key")
        try admin.addSite("a", keyFile: "/keys/a/a.key")
        try admin.adopt()
        var users = ["/etc/link", "/opt/linked.conf", "/usr/local/etc/local.conf", "sites/map"]
        try admin.link(users[0], to: "/keys/a/a.key")
        try admin.write("key " + file, to: users[1])
        try admin.link("/etc/program", to: "/opt")
        try admin.write("key " + file, to: users[2])
        try admin.write("map $host $file { default \(file); }", to: users[3])
        for (index, text) in Self.uses.enumerated() {
            let user = "/etc/\(index).conf"
            try admin.write(text.replacing("DIR", with: admin.path("/keys/a")), to: user)
            users.append(user)
        }
        let report = try admin.run(deletion())
        for user in users { admin.expect(report, has: " \(user) ") }
        #expect(admin.exists("/keys/a/a.key"))
    }

    @Test func aPathWithASpaceIsFound() throws {
        let file = "/keys/with space.key"
        try admin.addSite("a", keyFile: file)
        try admin.write("key = \"\(admin.path(file))\"", to: "/etc/mail.conf")
        try admin.adopt()
        admin.expect(try admin.run(deletion()), has: "/etc/mail.conf appears to use it.")
    }

    @Test func aPathOfOnlyVariablesIsNoUse() throws {
        try admin.addSite("a", keyFile: "/etc/keys/a.pem")
        try admin.write("cat $FOLDER/$NAME.pem", to: "/etc/init.d/vpn")
        try admin.adopt()
        admin.expect(try admin.run(deletion()), has: "/etc/keys/a.pem: deleted")
    }

    @Test func aMentionIsNoUse() throws {
        let mentions = [
            "comments": "# key DIR/privkey.pem\n;cert_key = DIR/privkey.pem\n  // DIR/\nport 1 # DIR/privkey.pem",
            "haproxy.cfg": "crt-base DIR",
            "openssl.cnf": "default_keyfile = privkey.pem\nprivate_key = $dir/private/cakey.pem\ncerts = $dir/certs",
            "script": "for f in *.pem \"$d\"/*.pem $a/$b /etc/$NAME/*; do :; done",
            "init-script": "cp key /tmp/$1",
            ".etckeeper": "maybe chmod 0600 'DIR/privkey.pem'",
            "other.conf": "privkey = DIR/../b/privkey.pem",
            "site.conf.kmsctl-disabled": "privkey = DIR/privkey.pem",
            "README": "`privkey.pem`: the private key",
            ".git/index": "DIR/privkey.pem",
        ]
        try admin.addSite("a", keyFile: "/keys/a/privkey.pem")
        try admin.write("", to: "/keys/b/privkey.pem")
        for (name, text) in mentions {
            try admin.write(text.replacing("DIR", with: admin.path("/keys/a")), to: "/etc/" + name)
        }
        try admin.link("/etc/loop", to: "/etc")
        try admin.link("/etc/self", to: "/etc/self")
        try #require(mkfifo(admin.path("/etc/pipe"), 0o600) == 0)
        try admin.adopt()
        admin.expect(try admin.run(deletion()), has: "/keys/a/privkey.pem: deleted")
    }
}
