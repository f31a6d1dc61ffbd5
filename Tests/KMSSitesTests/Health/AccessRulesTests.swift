// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSFleet
import KMSModel
import Testing

struct AccessRulesTests {
    typealias Facts = (key: Sobject, app: App)
    private typealias Fact = BadFact<Facts>

    static var badFacts: [BadFact<Facts>] {
        let deleting = ["MANAGE", "DELETE_SOBJECTS", "DESTROY_SOBJECTS", "DELETE_KEY_MATERIAL"].map { permission in
            Fact(.appCanDelete, .access, .warning) { $0.app.groups = .permissions(["web": [permission]]) }
        }
        return deleting + [
            Fact(.appCanDelete, .access, .warning) { $0.app.groups = .list(["web"]) },
            Fact(.keyExportable, .access, .warning) { $0.key.keyOps.values.insert(.export) },
        ]
    }

    /// An adopted key, and its renewer, which has all permissions in another group.
    private var healthy: Facts {
        var key = Sobject(
            kid: "k", name: "www", objType: .ec, keyOps: [.sign, .appManageable], enabled: true, publicOnly: false)
        key.groupID = "web"
        let grants = ["web": ["SIGN", "CREATE_SOBJECTS", "ROTATE_SOBJECTS", "REVOKE_SOBJECTS"], "other": ["MANAGE"]]
        return (key, App(appID: "a", name: "renewer", acctID: "", groups: .permissions(grants)))
    }

    private func findings(_ facts: Facts) -> [Finding] {
        AccessRules.findings(siteKeys: [facts.key], apps: [facts.app]) { _, _ in "" }
    }

    @Test func eachBadFactYieldsItsFinding() throws {
        #expect(findings(healthy).isEmpty)
        for fact in Self.badFacts {
            var facts = healthy
            try fact.apply(&facts)
            fact.expect(in: findings(facts))
        }
    }

    @Test func onlyAnEnabledAppCanDeleteAndOnlyAManageableKey() {
        var (key, app) = healthy
        app.groups = .list(["web"])
        key.keyOps = [.sign]
        #expect(findings((key, app)).isEmpty)
        app.enabled = false
        #expect(findings((healthy.key, app)).isEmpty)
    }
}
