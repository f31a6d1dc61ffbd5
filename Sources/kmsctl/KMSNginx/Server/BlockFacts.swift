// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSFleet
import KMSServing

/// What was seen of a site's `server` blocks, and of the NGINX that runs them.
struct BlockFacts: ServerFacts {
    /// A key file that has replaced the key reference in one of the site's blocks.
    var strayKeyFile: String?
    /// Whether the site had a block, and no block has its names now.
    var hasLostClients: Bool = false
    var hasSiteList: Bool = true
    /// The file with the server's credential, for a remedy whose command does not use the module's.
    var credentialFile: String?
    /// Whether no NGINX was found, although something has accepted the handshake's connection.
    var hasOtherListener: Bool = false
    /// Whether its blocks lack the name or the local address that a handshake needs.
    var isUnselectable: Bool = false
    /// Whether a handshake has failed in an NGINX that has not read the module's current settings.
    var hasOtherSettings: Bool = false

    func configuration(_ rules: SiteRules) -> Difference? {
        if case .nothing = rules.seen.use { own(rules).withoutBlock() } else { own(rules).reversion() }
    }

    func handshake(_ rules: SiteRules) -> Difference? { own(rules).handshake() }
    func records(_ rules: SiteRules) -> Difference? { own(rules).records() }
    func lostChain(_ rules: SiteRules) -> Difference? { own(rules).lostChain() }
    func leftovers(_ rules: SiteRules) -> Difference? { own(rules).leftovers() }
    func process(_ rules: SiteRules) -> Difference? { own(rules).process() }
    func advice(on repair: SiteRules.Repair, _ rules: SiteRules) -> String? { own(rules).advice(on: repair) }
    private func own(_ rules: SiteRules) -> BlockRules { BlockRules(facts: self, rules: rules) }

    /// Whether the site needs the entry that `sites.json` has lost. A site with a stored chain needs none.
    func lacksRecord(of site: InstalledSite, _ seen: Observation) -> Bool {
        switch (site.origin, seen.stored) {
        case (.unrecorded, _): true
        case (.joined, .nothing): seen.installed != nil && !site.followsURL
        case (.joined, .chain): !hasSiteList && seen.record?.renewal == .server
        default: false
        }
    }

    func doubt(about site: InstalledSite) -> Finding? {
        guard site.usesKMS else {
            return .unknown(
                .serving, of: site.title, "NGINX does not use the KMS for it",
                remedy: "To move the key into the KMS, see `kmsctl help nginx adopt`.")
        }
        guard isUnselectable else { return nil }
        return .unknown(
            .serving, of: site.title, "no local handshake can select its server block",
            remedy: "Give the block a server_name of its own, and a listen address of this machine.")
    }
}

extension SiteStatus {
    package var lacksRecord: Bool { (observation.server as? BlockFacts)?.lacksRecord(of: site, observation) == true }
}

extension Observation {
    package var hasStrayKeyFile: Bool { (server as? BlockFacts)?.strayKeyFile != nil }
}
