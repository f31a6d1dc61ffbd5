// SPDX-License-Identifier: Apache-2.0

/// One way in which a site or a machine of a fleet can need attention.
package struct Trouble: Codable, Sendable {
    /// Its value in the console's filter.
    let id: String
    let title: String
    let level: Finding.Level
    /// Commands are in backquotes.
    let remedy: String
    /// The words that follow a count, for one and for many; nil if a machine's trouble covers it.
    var summary: [String]?
}

/// A trouble, and the rows that have it. Status, the lists, the metrics and the console have no other rules.
struct TroubleRule<Row> {
    typealias Cause = (question: Finding.Question, detail: String)

    let trouble: Trouble
    let causes: (Row) -> [Cause]

    init(
        _ id: String, _ title: String, _ level: Finding.Level, summary: (one: String, many: String)? = nil,
        remedy: String, causes: @escaping (Row) -> [Cause]
    ) {
        trouble = Trouble(
            id: id, title: title, level: level, remedy: remedy, summary: summary.map { [$0.one, $0.many] })
        self.causes = causes
    }

    func applies(to row: Row) -> Bool { !causes(row).isEmpty }

    func findings(of row: Row, titled title: String) -> [Finding] {
        causes(row).map { Finding($0.question, trouble.level, of: title, $0.detail, remedy: trouble.remedy) }
    }
}

extension FleetTable {
    /// The table with each row's troubles.
    package var withTroubles: FleetTable {
        var table = self
        let siteRules = Site.rules
        let serverRules = Server.rules
        table.site_troubles = siteRules.map(\.trouble)
        table.server_troubles = serverRules.map(\.trouble)
        for (index, site) in sites.enumerated() {
            table.sites[index].troubles = siteRules.filter { $0.applies(to: site) }.map(\.trouble.id)
        }
        for (index, server) in servers.enumerated() {
            table.servers[index].troubles = serverRules.filter { $0.applies(to: server) }.map(\.trouble.id)
        }
        return table
    }
}
