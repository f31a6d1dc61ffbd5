// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin
import Testing

/// A command that stops a key either stops every version, or names those that still sign.
struct KeyChangeTests {
    private let kms: ScriptedKMS

    /// The key has three versions, of which the second is disabled, and a copy. Another key has nothing to do with it.
    init() throws {
        kms = try ScriptedKMS()
        try kms.addKey("copy", kms.addKey("v1"))
        try kms.addKey("v2", replacing: "v1")
        try kms.addKey("www", replacing: "v2")
        try kms.addKey("other")
        kms.change("v2") { $0.enabled = false }
    }

    @Test(arguments: [
        ("disable", false, "www | v1 copy"), ("disable", true, "v1 www | copy"),
        ("revoke", false, "www | v1 v2 copy"), ("revoke", true, "v1 v2 www | copy"),
        ("delete", false, "www | v1 copy"), ("delete", true, "v1 v2 www | copy"),
    ])
    func thePlanNamesWhatItChangesAndWhatStillSigns(verb: String, allVersions: Bool, expected: String) throws {
        let change: KeyChange = ["disable": .disable, "delete": .delete][verb] ?? .revoke(isCompromised: true)
        let plan = try kms.client().plans(for: change, keys: ["www"], allVersions: allVersions)[0]
        let words: [String] = plan.targets.map(\.id) + ["|"] + plan.remaining.map(\.kid)
        #expect(words.joined(separator: " ") == expected && kms.changes.isEmpty)
    }

    @Test func allVersionsNeedTheList() {
        kms.script("GET /crypto/v1/keys", status: 403)
        expect(refusal: nil) { try kms.client().plans(for: .disable, keys: ["www"], allVersions: false) }
        expect(refusal: "HTTP 403") { try kms.client().plans(for: .disable, keys: ["www"], allVersions: true) }
    }

    @Test func aRefusalIsReportedAndSparesNoOtherVersion() throws {
        kms.script("POST /crypto/v1/keys/v1/revoke", status: 403)
        kms.script("POST /crypto/v1/keys/www/revoke")
        let plan = KeyChangePlan(targets: ["v1", "www"].map { KeyTarget(id: $0, name: $0) })
        let result = try kms.client().apply(.revoke(isCompromised: true), following: plan)
        let lists = [result.changed.map(\.target.id), result.failed.map(\.target.id), result.remaining.map(\.kid)]
        #expect(lists == [["www"], ["v1"], ["v1"]])
        let body = try kms.body(of: "POST /crypto/v1/keys/www/revoke", as: [String: String].self)
        #expect(body == ["code": "KeyCompromise"])
    }
}
