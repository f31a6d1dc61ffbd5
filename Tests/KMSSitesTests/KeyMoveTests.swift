// SPDX-License-Identifier: Apache-2.0
import KMSRenewal
import KMSServing
import KMSSites
import TestSupport
import Testing

/// `kmsctl nginx sync --key` moves a site only to a key that can serve it.
struct KeyMoveTests {
    private func move(_ web: SimulatedServer, to key: String) throws {

        var options = SiteSync.Options()
        var request = Renewal.Options()
        request.newKey = key
        options.checksAll = true
        let machine = try web.machine()
        let outcomes = try RenewingSync(machine, options, request: request) { try machine.syncedSites() }.run().outcomes
        if let failure = outcomes.first?.failure { throw failure }
    }

    @Test(arguments: [
        (SimulatedServer.Kind.joined, "sync cannot move"),
        (.adoptedWithRenewal, "is not the key's name"),
    ])
    func onlyASiteOfThisServerMovesToAKeysOwnName(kind: SimulatedServer.Kind, cause: String) throws {
        let web = try SimulatedServer(kind, isListed: true)
        #expect(failureMessage { try move(web, to: "alias") }.contains(cause) && web.orders == 0)
    }

    @Test func twoSitesDoNotMoveToOneKey() throws {
        let admin = try SimulatedOperator(sites: ["a", "b"])
        try admin.adopt()
        admin.expectRefusal("needs a site with one certificate") { try move(admin.web, to: "a-test") }
    }
}
