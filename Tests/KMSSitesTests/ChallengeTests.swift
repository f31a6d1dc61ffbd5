// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSChains
import KMSFleet
import TestSupport
import Testing

/// A web server answers the HTTP challenges of its group's renewer, and no others.
struct ChallengeTests {
    private let server: FaultyServer
    private let renewer: SimulatedRenewer

    init() throws {
        server = try FaultyServer(.joined)
        renewer = try SimulatedRenewer(of: server.web)
        server.web.kms.stored?.notes.site?.needsDNS = nil
        let blocks = ["other", "www"].map { "server { listen 80; server_name \($0).example.com; }" }
        try server.replace("} }", with: "} \(blocks.joined()) }")
    }

    private var answered: [String] {
        let prefix = "pid.kms-names/"
        return server.web.files.keys.filter { $0.hasPrefix(prefix) }.map { String($0.dropFirst(prefix.count)) }.sorted()
    }

    @Test func syncAnswersForExactlyTheSitesNames() throws {
        #expect(try server.status().state == .challengeUnanswered)
        #expect(try server.sync().status.state == .ok)
        server.web.kms.stored?.notes.site?.wantedNames = ["www.example.com", "../outside"]
        try server.sync()
        #expect(answered == [renewer.account + "/www.example.com"])
        #expect(server.kms.reports.last?.challenges == .init(thumbprint: renewer.account, newNames: []))
        let configuration = try server.nginx().configuration
        #expect(
            configuration.servers().map { configuration.blocks[$0].directives["include"] != nil } == [
                true, false, true,
            ])
        #expect(
            configuration.arguments(of: "return").map(Array.init) == [["200", "${kms_acme_token}." + renewer.account]])
        #expect(configuration.arguments(of: "internal").count == 1)
        #expect(configuration.arguments(of: "if").joined().contains { $0.hasSuffix(renewer.account + "/$host") })
        #expect(configuration.values(of: "rewrite").first?.hasSuffix("[A-Za-z0-9_-]{22,128})\\z") == true)

        server.web.isKMSUp = false
        try server.sync()
        #expect(answered.count == 1)
        server.web.isKMSUp = true
        server.web.kms.stored?.notes.site = SiteRecord(.manual)
        try server.sync()
        #expect(answered.isEmpty)
    }

    @Test func aReplacedAccountIsNoLongerAnswered() throws {
        try server.sync()
        let successor = try SimulatedRenewer(of: server.web)
        server.web.kms.stored?.notes.site?.needsDNS = nil
        #expect(try server.status().state == .challengeUnanswered)
        try server.sync()
        #expect(answered == [successor.account + "/www.example.com"])
        #expect(!server.text(of: "kms/acme-challenge.inc").contains(renewer.account))
    }

    @Test func aFailedTestRestoresTheConfiguration() throws {
        let before = server.text(of: "nginx.conf")
        server.failsTest = true
        #expect(try server.sync().status.state == .challengeUnanswered)
        #expect(server.text(of: "nginx.conf") == before && server.kms.reports.last?.challenges == nil)
    }
}
