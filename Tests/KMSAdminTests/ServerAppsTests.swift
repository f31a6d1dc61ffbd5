// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSFleet
import Testing

/// What `server add` deletes when it is repeated.
struct ServerAppsTests {
    private let kms: ScriptedKMS

    init() throws {
        kms = try ScriptedKMS()
        let apps = [("web1", ServerAppType.signing), ("web1-setup", ServerAppType.setup)].map { name, type in
            var app = App(appID: name, name: name, acctID: "", groups: .permissions(["web": ["SIGN"]]))
            app.appType = type
            app.defaultGroup = "web"
            return app
        }
        try kms.script("GET /sys/v1/apps", apps)
        kms.script("GET /sys/v1/groups", text: #"[{"group_id": "web", "name": "web"}]"#)
    }

    @Test func aNewFileEndsTheImportsOfTheEarlierOne() throws {
        var server = try kms.client().server(named: "web1")
        let group = try server.group(named: nil, reusesApp: false)
        kms.script("DELETE /sys/v1/apps/web1-setup", status: 403)
        expect(refusal: "deleting app \"web1-setup\"") { try server.issueFile(in: group, seconds: 60) }
    }

    @Test(arguments: [true, false])
    func onlyARenewerTakesOverAndOnlyTheServersOwnSites(hasRenewer: Bool) throws {
        let sites: [(String, SiteRecord.Renewal, String)] = [
            ("own", .server, "web1"), ("foreign", .server, "web2"), ("bought", .manual, "web1"),
        ]
        for (name, renewal, server) in sites {
            var chain = try kms.addKey(name).chain()
            chain.notes.site = SiteRecord(renewal)
            chain.notes.site?.adoptedBy = server
            kms.addCertificate(name + "-cert", chain)
            kms.script("DELETE /crypto/v1/keys/\(name)-cert")
        }
        if hasRenewer { try kms.addRenewerRecord(by: Creator(user: "1")) }
        _ = try kms.client().server(named: "web1").group(named: nil, reusesApp: false).handOverSites(of: "web1")
        #expect(kms.changes == (hasRenewer ? ["DELETE /crypto/v1/keys/own-cert"] : []))
    }
}
