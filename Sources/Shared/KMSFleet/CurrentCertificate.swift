// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSChains

/// Decides whether a site's current certificate is the stored one. Lists, metrics, console and commands all ask here.
///
/// A web server's credential only signs. So the KMS learns of the server's own certificates only from its reports.
package struct CurrentCertificate {
    private let stored: FleetInventory.Chain?
    /// What the server that adopted the site reports.
    private var isSelfRenewed: Bool?
    /// The served certificate that expires first.
    private(set) var firstToExpire: (validity: ClosedRange<Int64>, publicKey: String?, keyType: String?)?
    private var allHaveOwnCertificate: Bool = true
    private var allServeStoredChain: Bool = true

    package init(stored: FleetInventory.Chain?) { self.stored = stored }

    package mutating func add(_ report: ServerReport.Site, ofServer name: String) {
        if name == stored?.adoptedBy { isSelfRenewed = report.isSelfRenewed }
        if report.hasOwnCertificate != true { allHaveOwnCertificate = false }
        guard let expiry = report.notAfter, stored?.isPlaceholder(report) != true else { return }
        // Private CAs reuse serial numbers.
        if report.serial != stored?.serial || expiry != stored?.validity.upperBound { allServeStoredChain = false }
        if let firstToExpire, firstToExpire.validity.upperBound <= expiry { return }
        firstToExpire = (min(report.notBefore ?? 0, expiry)...expiry, report.publicKey, report.keyType)
    }

    package var renewal: SiteRecord.Renewal? { stored?.renewal?.corrected(isSelfRenewed: isSelfRenewed) }

    /// Whether a web server has replaced the stored chain, or may have.
    package var isStoredChainOutdated: Bool {
        guard let stored, !stored.isPlaceholder, renewal != .renewer else { return false }
        guard let served = firstToExpire?.validity else { return stored.standing != .current }
        if renewal == .server || stored.standing != .current { return !allServeStoredChain }
        let isLater = served.upperBound > stored.validity.upperBound || served.lowerBound > stored.validity.lowerBound
        return allHaveOwnCertificate && isLater
    }

    var keyType: String? {
        guard let stored, !isStoredChainOutdated else { return firstToExpire?.keyType }
        return stored.keyType
    }

    /// The validity of the certificate that must be renewed in time; nil if no certificate is known.
    var validity: ClosedRange<Int64>? {
        guard let stored, !isStoredChainOutdated else { return firstToExpire?.validity }
        return stored.isPlaceholder ? nil : stored.validity
    }
}
