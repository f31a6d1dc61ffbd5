// SPDX-License-Identifier: Apache-2.0
import KMSFleet

/// What only one kind of server knows about a site. `SiteRules.all` asks for its differences, which are pure functions.
package protocol ServerFacts {
    typealias Difference = SiteStatus.Difference

    /// The configuration does not name the site's files.
    func configuration(_ rules: SiteRules) -> Difference?
    /// The first handshake has not shown the installed chain.
    func handshake(_ rules: SiteRules) -> Difference?
    /// kmsctl's own records and files for the server are incomplete.
    func records(_ rules: SiteRules) -> Difference?
    /// Neither the store nor the site's file has a chain.
    func lostChain(_ rules: SiteRules) -> Difference?
    /// Another program has changed the site's files. The site's steps do not repair that.
    func leftovers(_ rules: SiteRules) -> Difference?
    func process(_ rules: SiteRules) -> Difference?
    /// Why no handshake can show that the KMS serves the site.
    func doubt(about site: InstalledSite) -> Finding?
    func advice(on repair: SiteRules.Repair, _ rules: SiteRules) -> String?
}

extension ServerFacts {
    package func configuration(_ rules: SiteRules) -> Difference? { nil }
    package func lostChain(_ rules: SiteRules) -> Difference? { nil }
    package func leftovers(_ rules: SiteRules) -> Difference? { nil }
    package func process(_ rules: SiteRules) -> Difference? { nil }
    package func doubt(about site: InstalledSite) -> Finding? { nil }
}

extension SiteRules {
    /// The remedies that depend on the kind of server.
    package enum Repair {
        /// Whole remedies: for a renewal whose record is lost, and for a further listener that lacks the site.
        case lostRenewal, listener
        /// Sentences to append, with a leading space: for a key that the KMS lacks, for a site that some server renews only
        /// for itself, and for a server name that the certificate lacks.
        case lostKey, ownRenewal, otherName
    }
}
