// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import Foundation
import KMSChains
import KMSRenewal
import TestSupport
import Testing

/// `kmsctl nginx adopt --undo` returns a site only to files that still serve it.
struct UndoTests {
    typealias Case = SimulatedOperator.Case

    static let obstacles: [Case] = [
        Case("a.key is gone, so nothing was changed. The KMS does not export the key") { try $0.remove("a.key") },
        Case("a.crt is gone, so nothing was changed. Restore it, or copy") { try $0.remove("a.crt") },
        Case("a.crt has expired, so nothing was changed. Copy the certificates from kms/a-test.pem") {
            try $0.write($0.issue(["a.test"], for: $0.key(), lifetime: day), to: "a.crt")
        },
        Case("a.crt lacks new.test, so nothing was changed") {
            try $0.storeChain(names: ["a.test", "new.test"])
            _ = try $0.web.sync()
        },
        Case("a.crt is not a certificate for the original key file") {
            try $0.write(SimulatedOperator.newKey().pem().text, to: "a.key")
        },
        Case("sites/b still uses kms/a-test.pem, so nothing was changed. Remove that server block first") {
            try $0.write("server { proxy_ssl_certificate kms/a-test.pem; }", to: "sites/b")
        },
        Case("NGINX did not reload; NGINX and its files are as before") { $0.web.rejectsReloads = true },
        Case("after the change, the handshake with 127.0.0.1:1 for a.test failed") { $0.web.crashesAtReload = true },
        Case("kms/sites.json is damaged, or was written by a newer kmsctl") {
            try $0.replace("\"format\" : 2", by: "\"format\" : 3", in: "kms/sites.json")
        },
    ]

    @Test(arguments: obstacles)
    func anUndoThatWouldBreakTheSiteChangesNothing(_ obstacle: Case) throws {
        let admin = try SimulatedOperator()
        try admin.adopt()
        try obstacle.change(admin)
        admin.expectRefusal(obstacle.text) { try admin.undo() }
        #expect(admin.web.needsKMS(for: "a.test"))
    }

    @Test func anUndoRestoresEveryFileWithoutTheKMS() throws {
        let admin = try SimulatedOperator(sites: ["a", "b"])
        let before = admin.files
        try admin.adopt()
        admin.web.isKMSUp = false
        admin.expectRefusal("no adopted site has the name \"c.test\"") { try admin.undo(sites: ["c.test"]) }
        let report = try admin.undo(sites: ["b.test"])
        admin.expect(report, has: "b.test: restored\n\nThe keys stay in the KMS.")
        #expect(admin.web.needsKMS(for: "a.test") && !admin.web.needsKMS(for: "b.test"))
        #expect(admin.exists("kms/a-test.pem") && !admin.exists("kms/b-test.pem"))
        try admin.undo()
        #expect(admin.files == before && !admin.exists("kms"))
        #expect(admin.keyNames == ["a-test", "b-test"])
    }

    @Test func aDisabledSiteAndALaterEditSurvive() throws {
        let admin = try SimulatedOperator(sites: ["a", "b"])
        let originals = try [admin.read("sites/a"), admin.read("sites/b")]
        try admin.write(originals[1], to: "available")
        try admin.remove("sites/b")
        try admin.link("sites/b", to: "available")
        try admin.adopt()
        try admin.remove("sites/b")
        try admin.write("# Mine.\n" + admin.read("sites/a"), to: "sites/a")
        try admin.undo()
        #expect(try [admin.read("sites/a"), admin.read("available")] == ["# Mine.\n" + originals[0], originals[1]])
    }

    @Test func aRevokedCertificateIsNotServedAgain() throws {
        let admin = try SimulatedOperator()
        admin.useSelfRenewal()
        try admin.adopt()
        admin.expect(try admin.text(of: admin.release()), has: "Warning: this server gets no further certificates")
        let state = try RenewalState(directory: admin.path("acme"), key: "a-test")
        try state.markRevoked(CertificateChain(file: admin.path("a.crt")))
        admin.expectRefusal("a.crt is revoked (serial ") { try admin.undo() }
    }

    @Test func aRenewedCertificateIsKept() throws {
        let admin = try SimulatedOperator()
        admin.useSelfRenewal()
        let before = admin.files
        try admin.adopt()
        let renewed = try admin.issue(["a.test"], for: admin.key())
        try admin.write(renewed, to: "kms/a-test.crt")
        let kept = try #require(try admin.undo().firstMatch(of: /of a-test is kept in (\S+)\./)).1
        #expect(try CertificateChain(file: admin.path(String(kept))).der == renewed.der)
        #expect(admin.files == before)
    }

    @Test func aReturnToAReplacedKeyIsAnnouncedOrRefused() throws {
        let admin = try SimulatedOperator()
        let warning = "Warning: a.test returns to a key that a rotation has replaced."
        try admin.adopt()
        #expect(try !admin.text(of: admin.release()).contains(warning))
        try admin.rotate()
        admin.expect(try admin.text(of: admin.release()), has: warning)
        admin.expectRefusal(warning) { try admin.run(admin.release().refusingHazards(without: "--accept-loss")) }
    }

    @Test func anEngineGetsNoCertificateOfAReplacedKey() throws {
        let admin = try SimulatedOperator()
        try admin.addKey("a-test", admin.key())
        try admin.writeBlock("a", certificate: "a.crt", key: "engine:pkcs11:label_a-test")
        admin.options.takesEngineKeys = true
        try admin.adopt()
        admin.expect(try admin.text(of: admin.release()), has: "Use engine:pkcs11:… again.")
        try admin.rotate()
        admin.expectRefusal("a.crt is for a key that a rotation has replaced") { try admin.undo() }
    }

    @Test func aKeyThatAnotherSiteUsesIsNotOfferedForDeletion() throws {
        let admin = try SimulatedOperator()
        try admin.addSite("b", key: admin.key())
        try admin.adopt()
        let report = try admin.undo(sites: ["b.test"])
        admin.expect(report, has: "NGINX still uses the key \"a-test\".")
        #expect(!report.contains("key delete"))
    }

    @Test func aPrivateKeyInKmsctlsDirectoryIsNotDeleted() throws {
        let admin = try SimulatedOperator()
        try admin.adopt()
        try admin.writeBlock("a", certificate: "a.crt", key: "a.key")
        try admin.write(SimulatedOperator.newKey().pem().text, to: "kms/a-test.pem")
        admin.expectRefusal("kms/a-test.pem holds a private key, and was not deleted") { try admin.undo() }
    }

    /// Records a connection in `sites.json`, as an adoption with a new server file does.
    private func connectedServer() throws -> SimulatedOperator {
        let admin = try SimulatedOperator()
        try admin.adopt()
        try admin.write("# Added.\n# Mine.\n", to: "/etc/module.conf")
        try admin.write("secret", to: "/etc/api-key")
        let files =
            "\"file\": \"\(admin.path("/etc/module.conf"))\", \"createdFiles\": [\"\(admin.path("/etc/api-key"))\"]"
        let connection = "\"connection\": {\(files), \"text\": \"# Added.\\n\"}, \"format\""
        try admin.replace("\"format\"", by: connection, in: "kms/sites.json")
        return admin
    }

    @Test func theLastUndoRemovesTheCredential() throws {
        let admin = try connectedServer()
        try admin.undo()
        #expect(try admin.read("/etc/module.conf") == "# Mine.\n" && !admin.exists("/etc/api-key"))
    }

    @Test func settingsThatTheOperatorHasChangedStay() throws {
        let admin = try connectedServer()
        try admin.write("# Changed.\n# Mine.\n", to: "/etc/module.conf")
        try admin.undo()
        #expect(try admin.read("/etc/module.conf") == "# Changed.\n# Mine.\n" && admin.exists("/etc/api-key"))
    }

    @Test func theCredentialStaysWhileNginxNeedsTheKMS() throws {
        let admin = try connectedServer()
        try admin.writeBlock("b", certificate: "a.crt", key: "engine:pkcs11:label_a-test")
        let release = try admin.release()
        try release.apply()
        #expect(release.failure?.message == "NGINX still needs the KMS for b.test")
        #expect(admin.exists("/etc/api-key") && !admin.web.needsKMS(for: "a.test"))
    }
}
