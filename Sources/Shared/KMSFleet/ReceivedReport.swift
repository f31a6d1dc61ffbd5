// SPDX-License-Identifier: Apache-2.0

/// A report's entry for one site. All reports with an equal entry share one instance.
package final class SharedSite: Sendable {
    package let id: Int
    package let site: ServerReport.Site
    /// It is computed once for all servers.
    let hasFailure: Bool

    package init(id: Int, site: ServerReport.Site) {
        self.id = id
        self.site = site
        hasFailure = site.failure != nil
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
    package var lastReport: Int64

    package init(
        id: Int, appID: String, header: ServerReport, sites: [SharedSite], lastReport: Int64
    ) {
        self.id = id
        self.appID = appID
        self.header = header
        self.sites = sites
        self.lastReport = lastReport
    }
}
