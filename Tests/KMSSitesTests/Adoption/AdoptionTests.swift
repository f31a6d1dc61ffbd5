// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSChains
import TestSupport
import Testing

/// An adoption either verifies each site, or leaves NGINX as it was.
struct AdoptionTests {
    typealias Case = SimulatedOperator.Case

    private let admin: SimulatedOperator

    init() throws { admin = try SimulatedOperator() }

    @Test func onlyTheAppliedPlanChangesAnything() throws {
        let before = admin.files
        let planned = try admin.adoption()
        #expect(admin.files == before && admin.keyNames.isEmpty && !admin.importing.hasEndedImports)
        try admin.run(planned)
        #expect(admin.web.needsKMS(for: "a.test") && admin.importing.hasEndedImports)
        #expect(admin.files["a.key"] == before["a.key"])
        #expect(try !admin.read("kms/a-test.pem").contains("PRIVATE KEY"))
        let attributes = try FileManager.default.attributesOfItem(atPath: admin.path("kms/sites.json"))
        #expect(attributes[.posixPermissions] as? Int == 0o600)
        #expect(admin.group.chains["a-test"]?.notes.site?.renewal == .manual)
    }

    static let obstacles: [Case] = [
        Case("nginx.conf has no server block with ssl_certificate_key") { try $0.remove("sites/a") },
        Case("the configuration test exited with status 1") { try $0.addLine("proxy_ssl_certificate_key lost.key;") },
        Case("the KMS is down") { $0.web.isKMSUp = false },
        Case("nothing would start the renewals") {
            $0.useSelfRenewal()
            $0.options.usesTimer = true
        },
    ]

    @Test(arguments: obstacles)
    func anObstacleIsFoundBeforeTheImport(_ obstacle: Case) throws {
        try obstacle.change(admin)
        admin.expectRefusal(obstacle.text) { try admin.adopt() }
    }

    @Test func aDirectoryThatNginxWouldExpandIsRefused() throws {
        try admin.writeBlock("a", certificate: admin.path("a.crt"), key: admin.path("a.key"))
        try admin.write("events {} http { \(admin.read("sites/a")) }", to: "$dir/nginx.conf")
        admin.expectRefusal("as a variable or a pattern") { try admin.adoption(configuration: "$dir/nginx.conf") }
    }

    @Test func aCAWithoutAnAddressIsRefused() throws {
        admin.options.acmeServer = admin.web.server
        let error = #expect(throws: (any Error).self) { try admin.adoption() }
        admin.expect(String(describing: error), has: "Renewal needs --acme-email.")
    }

    static let failures: [Case] = [
        Case("after the change, the handshake with 127.0.0.1:1 for a.test failed") { $0.web.workersReachKMS = false },
        Case("To adopt the other sites, add: --except a.test") {
            $0.useSelfRenewal()
            $0.web.failingNames = ["a.test"]
            try $0.addSite("b")
        },
        Case("Specify the site's own CA with --acme-server") {
            $0.useSelfRenewal()
            let certificate = try $0.key().certificate(from: $0.web.clock.time, names: ["a.test"], by: TestCA("Own"))
            try $0.write(CertificateChain(certificate, candidates: []), to: "a.crt")
            try $0.reload()
        },
    ]

    @Test(arguments: failures)
    func aFailedVerificationRestoresEverything(_ failure: Case) throws {
        try failure.change(admin)
        let text = admin.expectRefusal(failure.text, imports: true) { try admin.adopt() }
        admin.expect(text, has: "NGINX and its files are as before")
        #expect(!admin.web.needsKMS(for: "a.test") && !admin.importing.hasEndedImports)
    }

    @Test func theNextRunCompletesAnInterruptedOne() throws {
        var pendingRuns = 0
        for call in 1... {
            let admin = try SimulatedOperator()
            let planned = try admin.adoption()
            guard try admin.web.run(killedAtCall: call, { try admin.run(planned) }) else { break }
            // NGINX must be able to start.
            try admin.reload()
            if admin.exists("kms/sites.json"), try admin.read("kms/sites.json").contains("\"isPending\" : true") {
                pendingRuns += 1
            }
            try admin.adopt()
            admin.expect(try admin.read("kms/sites.json"), has: "\"isPending\" : false")
            #expect(admin.keyNames == ["a-test"] && admin.web.needsKMS(for: "a.test"))
        }
        // These calls are the test, the reload and the handshake.
        #expect(pendingRuns == 3)
    }

    @Test func aFailedRepairKeepsThePermissionToImport() throws {
        admin.hasServerFile = false
        try admin.adopt()
        admin.hasServerFile = true
        admin.web.workersReachKMS = false
        admin.web.rejectsReloads = true
        let repair = try admin.adoption()
        try repair.apply()
        admin.expect(admin.text(of: repair), has: "a.test: failed")
        #expect(repair.failure != nil && !admin.importing.hasEndedImports)
    }

    @Test func aPermissionThatCannotBeRevokedIsReported() throws {
        admin.importing.isDenied = { operation, _ in operation == .endImports }
        let report = try admin.adopt()
        admin.expect(report, has: "This KMS lets the server file import keys until it expires.")
        admin.expect(report, has: "kmsctl app delete web1-setup")
    }
}
