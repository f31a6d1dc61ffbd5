// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSModel
import KMSTransport

extension AdminClient {
    package var siteKeyOperations: KeyOperations { [.sign, .verify, .appManageable] }

    package func send(_ report: ServerReport) throws {
        _ = try ifFleetIsKnown { try send(.put, ServerReport.path, body: report, doing: "sending the report") }
    }

    package func fleet(ofGroup id: String?) throws -> FleetTable? {
        let path = FleetTable.path + (id.map { "?group_id=" + Self.escaped($0) } ?? "")
        return try ifFleetIsKnown { try get(path, doing: "reading the servers' reports", as: FleetTable.self) }
    }

    package func servings(ofKey name: String) throws -> [FleetTable.Serving]? {
        let path = FleetTable.servingsPath + "?key=" + Self.escaped(name)
        return try ifFleetIsKnown {
            try get(path, doing: "reading the servers' reports", as: [FleetTable.Serving].self)
        }
    }

    /// Returns nil for DSM, and for a kmsd that is too old.
    func ifFleetIsKnown<Result>(_ request: () throws -> Result) throws -> Result? {
        guard try isKmsd() else { return nil }
        do {
            return try request()
        } catch let failure as CommandFailure where failure.code == .notFound {
            return nil
        }
    }
}
