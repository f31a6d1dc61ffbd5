// SPDX-License-Identifier: Apache-2.0

/// A report's entry for one site. All reports with an equal entry share one instance.
package final class SharedSite: Sendable {
    package let id: Int
    package let site: ServerReport.Site

    package init(id: Int, site: ServerReport.Site) {
        self.id = id
        self.site = site
    }
}

/// The latest report of one host of one app.
package struct ReceivedReport: Sendable {
    /// Changes with everything but `lastReport`.
    package var id: Int
    package let appID: String
    /// The report without its sites.
    package let header: ServerReport
    package let sites: [SharedSite]
    package let firstReport: Int64
    package var lastReport: Int64
    /// Whether this host has taken the place of one that is gone.
    package var isSuccessor: Bool

    package init(
        id: Int, appID: String, header: ServerReport, sites: [SharedSite], firstReport: Int64, lastReport: Int64,
        isSuccessor: Bool
    ) {
        self.id = id
        self.appID = appID
        self.header = header
        self.sites = sites
        self.firstReport = firstReport
        self.lastReport = lastReport
        self.isSuccessor = isSuccessor
    }
}
