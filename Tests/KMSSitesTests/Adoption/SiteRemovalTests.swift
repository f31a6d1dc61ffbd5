// SPDX-License-Identifier: Apache-2.0
import TestSupport
import Testing

/// `kmsctl nginx remove` and sync delete the files of a site only when nothing needs them.
struct SiteRemovalTests {
    typealias Case = SimulatedOperator.Case

    @Test func aSiteIsRemovedOnlyAfterItsServerBlock() throws {
        let admin = try SimulatedOperator(sites: ["a", "b"])
        try admin.adopt()
        admin.expectRefusal("kms/a-test.pem, so nothing was changed. Remove that server block first") {
            try admin.run(admin.release(.removal, sites: ["a.test"]))
        }
        try admin.remove("sites/a")
        try admin.write("key = " + admin.path("kms/a-test.pem"), to: "/etc/mail.conf")
        let removal = try admin.release(.removal, sites: ["a.test"])
        admin.expect(admin.text(of: removal), has: "Warning: /etc/mail.conf appears to use kms/a-test.pem.")
        admin.expectRefusal("add --allow-used") { try admin.run(removal.refusingHazards(without: "--allow-used")) }
        admin.expect(try admin.run(removal), has: "The site's own files stay: a.key, a.crt.")
        #expect(admin.exists("a.key") && admin.exists("kms/b-test.pem") && !admin.exists("kms/a-test.pem"))
        #expect(try !admin.read("kms/sites.json").contains("a-test"))
    }

    static let doubts: [Case] = [
        Case("none") { _ in },
        Case("the server block is still there") {
            try $0.writeBlock("a", certificate: "kms/a-test.pem", key: "kms/a-test.pem")
        },
        Case("the key is still there") { try $0.addKey("a-test", $0.key()) },
        Case("the key is only disabled") { try $0.addKey("a-test", $0.key()) { $0.isEnabled = false } },
        Case("the server no longer sees its group") { $0.group.renewer = nil },
        Case("a standby answers") { $0.web.kms.isAtFallbackNode = true },
        Case("the KMS is down") { $0.web.isKMSUp = false },
        Case("another program uses the file") {
            try $0.write("key = " + $0.path("kms/a-test.pem"), to: "/etc/mail.conf")
        },
    ]

    @Test(arguments: doubts)
    func syncForgetsASiteOnlyWithoutAnyDoubt(_ doubt: Case) throws {
        let admin = try SimulatedOperator()
        try admin.addRenewer()
        try admin.adopt()
        try admin.remove("sites/a")
        admin.group.keys = []
        admin.group.chains = [:]
        try doubt.change(admin)
        _ = try admin.web.sync()
        let isKept = doubt.text != "none"
        #expect(admin.exists("kms/a-test.pem") == isKept)
        #expect(try admin.read("kms/sites.json").contains("a-test") == isKept)
    }
}
