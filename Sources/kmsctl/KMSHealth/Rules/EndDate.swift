// SPDX-License-Identifier: Apache-2.0

/// The known end of something that the sites need. A site's own certificate is in its `Observation`.
package struct EndDate {
    package enum Owner {
        case kmsCertificate(endpoint: String)
        case caCertificate(endpoint: String)
        case clientCertificate(endpoint: String)
        case credential(endpoint: String, remedy: String?)
        case key(name: String)
        case intermediate(site: String)
    }

    package let owner: Owner
    /// Nil if the lifetime is unknown.
    package let start: Int64?
    package let end: Int64
    /// The expiry of a site's certificate that depends on the owner.
    let neededUntil: Int64?

    package init(of owner: Owner, start: Int64? = nil, end: Int64, neededUntil: Int64? = nil) {
        self.owner = owner
        self.start = start
        self.end = end
        self.neededUntil = neededUntil
    }
}
