// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
import KMSFleet
import Testing

/// The servers' reports decide whether a key may be deleted.
struct KeyUseTests {
    private static func server(_ change: (inout FleetTable.Server) -> Void = { _ in }) -> FleetTable.Server {
        var server = FleetTable.Server(name: "web1", appID: "1", role: .server)
        server.last_report = 1
        change(&server)
        return server
    }

    private static let gaps: [(FleetTable.Server, [String], String?)] = [
        (server(), ["web1"], nil),
        (FleetTable.Server(name: "renewer", appID: "2", role: .renewer), [], nil),
        (server(), ["web1", "web2"], "web2 sends no reports"),
        (server { $0.last_report = nil }, [], "web1 has never reported"),
        (server { $0.is_silent = true }, [], "web1 has stopped reporting"),
        (server { $0.predates_restore = true }, [], "web1 has not reported since the restore"),
        (server { $0.problem = "disk full" }, [], "web1 reports a problem"),
        (server { $0.unmanaged_keys = [ServerReport.unidentifiedKey] }, [], "cannot identify"),
        (server { $0.unmanaged_keys = (0..<ServerReport.maxUnmanagedKeys).map(String.init) }, [], "more keys than"),
    ]

    @Test(arguments: gaps)
    func aFinalDeletionNeedsEveryServersReport(server: FleetTable.Server, listed: [String], cause: String?) {
        let use = KeyUse(users: [], servers: [server], listed: listed)
        expect(refusal: cause) { try use.permit(.deletion, of: "www", needsProof: true) }
        expect(refusal: nil) { try use.permit(.deletion, of: "www", needsProof: false) }
    }

    @Test(arguments: [true, false])
    func aKeyInUseIsNotDeleted(needsProof: Bool) {
        let use = KeyUse(users: ["web1"], servers: [Self.server()], listed: [])
        expect(refusal: "still use www: web1") { try use.permit(.deletion, of: "www", needsProof: needsProof) }
    }

    @Test(arguments: [true, false])
    func aReportNamesOneVersion(isManaged: Bool) throws {
        let kms = try ScriptedKMS()
        try kms.addKey("www (rotated at 1)")
        try kms.addKey("www")
        let digest = try kms.objects[0].publicKeyDigest()
        var site = ServerReport.Site(key: "www", name: "www.example.com", state: "ok", isFailure: false)
        site.publicKey = digest
        let serving = FleetTable.Serving(server: "web1", host: "web1", lastReport: 1, standing: .current, site: site)
        var table = FleetTable()
        table.servers = [Self.server { $0.unmanaged_keys = isManaged ? nil : [digest] }]
        try kms.script("GET " + FleetTable.path, table)
        try kms.script("GET " + FleetTable.servingsPath, isManaged ? [serving] : [])

        let uses = try [(0, false), (1, false), (1, true)].map {
            try kms.client().use(of: kms.objects[$0], allVersions: $1)
        }
        #expect(uses == [.used(by: ["web1"]), .unused, .used(by: ["web1"])])
    }

    @Test func aServedKeysChainIsInUse() throws {
        let kms = try ScriptedKMS()
        kms.addCertificate("www-cert", try kms.addKey("www").chain())
        kms.addCertificate("unserved-cert", try kms.addKey("other").chain())
        let site = ServerReport.Site(key: "www", name: "www.example.com", state: "ok", isFailure: false)
        var table = FleetTable()
        table.servers = [Self.server()]
        try kms.script("GET " + FleetTable.path, table)
        try kms.script(
            "GET " + FleetTable.servingsPath,
            [FleetTable.Serving(server: "web1", host: "web1", lastReport: 1, standing: .current, site: site)])
        let uses = try [1, 3].map { try kms.client().use(of: kms.objects[$0], allVersions: false) }
        #expect(uses == [.used(by: ["web1"]), .neverReported])
    }

    @Test(arguments: [true, false])
    func hiddenReportsLeaveASitesKeyInDoubt(isSite: Bool) throws {
        let kms = try ScriptedKMS()
        var chain = try kms.addKey("www").chain()
        chain.notes.site = isSite ? SiteRecord(.renewer) : nil
        kms.addCertificate("www-cert", chain)
        kms.script("GET " + FleetTable.path, status: 403)
        let use = try kms.client().use(of: kms.objects[0], allVersions: true)
        expect(refusal: isSite ? "may still use" : nil) { try use.permit(.deletion, of: "www", needsProof: true) }
    }
}
