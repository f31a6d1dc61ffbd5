// SPDX-License-Identifier: Apache-2.0
import KMSSites
import TestSupport
import Testing

/// A template has restored the original lines of a site whose key file is deleted.
struct LineRepairTests {
    typealias Case = SimulatedOperator.Case

    private let admin: SimulatedOperator

    init() throws {
        admin = try SimulatedOperator()
        try admin.adopt()
        try admin.writeBlock("a", certificate: "a.crt", key: "a.key")
        try admin.remove("a.key")
    }

    private func repair() throws -> LineRepair { try LineRepair(admin.web.nginx(), options: admin.options) }

    @Test func bothLinesNameTheKeyReferenceAgain() throws {
        admin.web.rejectsReloads = true
        admin.expectRefusal("NGINX did not reload") { try admin.run(repair()) }
        admin.web.rejectsReloads = false
        try admin.run(repair())
        let file = admin.path("kms/a-test.pem")
        admin.expect(try admin.read("sites/a"), has: "ssl_certificate \(file); ssl_certificate_key \(file);")
        #expect(try repair().isEmpty)
    }

    static let reasons: [Case] = [
        Case("the original files work") { try $0.write($0.key().pem().text, to: "a.key") },
        Case("--except names it") { $0.options.exceptions = ["a.test"] },
        Case("--site names another one") { $0.options.sites = ["b.test"] },
        Case("the block has a new key file") { try $0.writeBlock("a", certificate: "a.crt", key: "new.key") },
        Case("the block is another site's") { try $0.replace("a.test", by: "b.test", in: "sites/a") },
        Case("kmsctl's file is lost") { try $0.remove("kms/a-test.pem") },
        Case("the adoption was interrupted") {
            try $0.replace("\"isPending\" : false", by: "\"isPending\" : true", in: "kms/sites.json")
        },
    ]

    @Test func otherBlocksStayAsTheyAre() throws {
        let files = admin.files
        let options = admin.options
        for reason in Self.reasons {
            #expect(try !repair().isEmpty)
            try reason.change(admin)
            #expect(try repair().isEmpty, "\(reason.text)")
            admin.options = options
            if admin.exists("a.key") { try admin.remove("a.key") }
            for (name, content) in files { try admin.write(String(decoding: content, as: UTF8.self), to: name) }
        }
    }
}
