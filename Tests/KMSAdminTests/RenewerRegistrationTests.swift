// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import Testing

struct RenewerRegistrationTests {
    private static let permissions = ["SIGN", "CREATE_SOBJECTS", "ROTATE_SOBJECTS", "REVOKE_SOBJECTS"]
    private let kms: ScriptedKMS
    private var app = App(appID: "1", name: "web-renewer", acctID: "", groups: .permissions(["web": permissions]))

    init() throws {
        kms = try ScriptedKMS()
        app.appType = ServerAppType.renewer
        kms.script("POST /sys/v1/groups", text: #"{"group_id": "web", "name": "web"}"#)
        try kms.script("POST /sys/v1/apps", app)
        kms.script("GET /sys/v1/apps/1/credential", text: #"{"app_id": "1", "credential": {"secret": "s"}}"#)
        kms.script("DELETE /sys/v1/apps/1")
    }

    private func entry(among apps: [App]) throws -> any RenewerEntry {
        try kms.script("GET /sys/v1/apps", apps)
        return try kms.client().newRenewerEntry(ofGroup: "web")
    }

    @Test func theRenewerCanNeitherExportNorDelete() throws {
        var entry = try entry(among: [])
        _ = try entry.credential(replacing: false, saved: nil)
        struct Request: Decodable { var add_groups: [String: [String]] }
        #expect(try kms.body(of: "POST /sys/v1/apps", as: Request.self).add_groups == ["web": Self.permissions])
    }

    @Test(arguments: [true, false])
    func onlyAReplacementEndsTheOldAPIKey(replacing: Bool) throws {
        var entry = try entry(among: [app])
        _ = try entry.credential(replacing: replacing, saved: nil)
        #expect(Array(kms.changes.dropFirst()) == (replacing ? ["DELETE /sys/v1/apps/1", "POST /sys/v1/apps"] : []))
    }

    @Test(arguments: [nil, "is disabled", "lacks CREATE_SOBJECTS", "is not this group's renewer"])
    func anAppIsReusedOnlyAsItWasCreated(cause: String?) {
        var app = app
        switch cause {
        case "is disabled": app.enabled = false
        case "lacks CREATE_SOBJECTS": app.groups = .permissions(["web": ["SIGN"]])
        case "is not this group's renewer": app.appType = nil
        default: break
        }
        expect(refusal: cause) { try entry(among: [app]).checkIdentity() }
    }

    /// A server file can create such an object, and its ACME account would get the group's certificates.
    @Test(arguments: [
        (["user"], nil), (["app"], "is not this group's renewer record"),
        (["user", "user"], "several renewer records"),
    ])
    func onlyAUsersOneRecordIsTrusted(creators: [String], cause: String?) throws {
        for creator in creators { try kms.addRenewerRecord(by: creator == "user" ? .init(user: "1") : .init(app: "1")) }
        expect(refusal: cause) { try entry(among: []) }
    }

    @Test func onlyAUserChangesARenewer() throws {
        let nobody = try AdminClient(kms.client().target, options: .parse([]), transport: kms)
        expect(refusal: "only a user can change a renewer") { try nobody.renewerEntry(ofGroup: "web") }
    }
}
