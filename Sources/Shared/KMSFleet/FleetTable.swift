// SPDX-License-Identifier: Apache-2.0

/// Who serves what: the stored chains, compared with the latest reports. Times are seconds since 1970.
///
/// Its size grows with the sum of sites and servers. A `Serving` has the details of one pair.
package struct FleetTable: Codable, Sendable {
    /// How many servers of a site, or sites of a server, have each standing.
    package struct Counts: Codable, Equatable, Sendable {
        package var current: Int = 0
        package var stale: Int = 0
        package var failing: Int = 0
        package var silent: Int = 0

        package init() {}
    }

    package struct Site: Codable, Sendable {
        package var key: String
        package var group_id: String?
        package var group: String?
        package var names: [String] = []
        /// The stored chain; nil if there is none, or only a placeholder.
        package var serial: String?
        package var not_after: Int64?
        /// The type of the current certificate's key, such as P-384.
        package var key_type: String?
        /// Whether a web server has replaced the stored chain, or may have.
        package var is_chain_outdated: Bool?
        /// With an outdated chain, the SHA-256 of the served certificate's public key.
        package var served_public_key: String?
        /// The earliest expiry among the certificates that servers report.
        package var served_not_after: Int64?
        /// When the site expires unless it is renewed: `served_not_after` if the stored chain is outdated or missing,
        /// and else `not_after`.
        package var effective_not_after: Int64?
        /// A value of `SiteRecord.Renewal`; nil without a record.
        package var renewal: String?
        package var servers: Counts = Counts()
        /// The first few servers that are not current.
        package var behind: [String] = []
        /// What needs attention apart from the servers, such as a failed renewal.
        package var problem: String?
        /// The names of the `FindingKind`s that `problem` describes.
        package var problem_kinds: [String]?
        /// Whether its renewer has yet to test its renewal.
        package var is_unproven: Bool?
        /// When each name last passed a challenge in one of the renewer's orders.
        package var proven_at: Int64?
        /// When one of its keys was last declared stolen.
        package var compromised_at: Int64?
        /// The IDs of its entries in `site_troubles`.
        package var troubles: [String]?

        package init(key: String) { self.key = key }
    }

    /// One machine. Clones share an app, and have a row each.
    package struct Server: Codable, Sendable {
        package var name: String
        package var app_id: String
        package var role: ServerReport.Role
        package var group_id: String?
        package var group: String?
        /// These are nil if it has never reported.
        package var host: String?
        package var version: String?
        package var last_report: Int64?
        /// Whether its reports have stopped.
        package var is_silent: Bool = false
        /// True if its last report is from before a restore of the KMS, and else nil.
        package var predates_restore: Bool?
        /// True if it serves a later certificate than the KMS has, although no rollback was made.
        package var is_ahead: Bool?
        package var sites: Counts = Counts()
        /// The earliest expiry among its certificates.
        package var not_after: Int64?
        package var challenges: ServerReport.Challenges?
        package var problem: String?
        /// Whether its NGINX would start again; nil if it has not tested that.
        package var starts: Bool?
        package var lacks_nginx: Bool?
        package var second_kms: [ServerReport.SecondKMS]?
        package var unmanaged_keys: [String]?
        /// Nil for an older version's report, and for a reader who sees only some of the machine's groups.
        package var findings: [Finding]?
        /// See `ServerReport.doubts`. They are left out like the findings.
        package var doubts: [Finding]?
        /// Its first sites that need someone to act.
        package var troubled_sites: [ServerReport.Site]?
        /// The IDs of its entries in `server_troubles`.
        package var troubles: [String]?
        /// Why it raises an alert; nil if it does not. A stale server first has a few syncs to follow a new chain.
        package var alert: Serving.Standing?

        package init(name: String, appID: String, role: ServerReport.Role) {
            self.name = name
            app_id = appID
            self.role = role
        }
    }

    /// What one server has reported for one site.
    package struct Serving: Codable, Sendable {
        package enum Standing: String, Codable, Sendable {
            case current
            /// It serves another certificate than the stored one.
            case stale
            case failing
            /// Its reports have stopped, so the others are unknown.
            case silent
        }

        package var server: String
        package var host: String
        package var last_report: Int64
        package var standing: Standing
        package var site: ServerReport.Site

        package init(server: String, host: String, lastReport: Int64, standing: Standing, site: ServerReport.Site) {
            self.server = server
            self.host = host
            last_report = lastReport
            self.standing = standing
            self.site = site
        }
    }

    /// A key with a CA's certificate.
    package struct Authority: Codable, Sendable {
        package let key: String
        package let group_id: String?
        let not_before: Int64
        let not_after: Int64
    }

    package var sites: [Site] = []
    package var servers: [Server] = []
    package var authorities: [Authority]?
    /// The console's headings.
    package var site_troubles: [Trouble]?
    package var server_troubles: [Trouble]?

    /// The route that returns the table. It takes `group_id`.
    package static var path: String { "/sys/v1/fleet" }
    /// The route that returns a list of `Serving`. It takes either `key`, or `app_id` and optionally `host`.
    package static var servingsPath: String { "/sys/v1/fleet/servings" }

    package init() {}
}
