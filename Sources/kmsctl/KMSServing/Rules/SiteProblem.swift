// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet

/// One cause, with all sites that it affects. So an outage is one line.
package struct SiteProblem {
    package private(set) var statuses: [SiteStatus] = []
    private let state: FindingKind
    private let cause: CommandFailure

    /// The sites, their state and the cause, as every command prints them.
    package var failure: CommandFailure {
        let label = state == .ok ? "" : " [\(state.name)]"
        let sites = Output.firstFew(statuses.map { $0.site.isManaged ? $0.site.name : $0.site.title })
        return CommandFailure(cause.code, "\(sites): \(cause.message)\(label)", remedy: cause.remedy)
    }

    package static func all(in statuses: [SiteStatus]) -> [SiteProblem] { all(statuses.map { ($0, $0.problem) }) }

    package static func all(_ causes: [(SiteStatus, CommandFailure?)]) -> [SiteProblem] {
        var problems: [String: SiteProblem] = [:]
        for case (let status, let cause?) in causes {
            let new = SiteProblem(state: status.state, cause: cause)
            problems[cause.sentence + status.state.name, default: new].statuses.append(status)
        }
        return problems.sorted { $0.key < $1.key }.map(\.value)
    }
}

extension [SiteProblem] {
    /// A paragraph for each problem, to follow a table.
    package var text: String {
        map(\.failure).map { problem in
            "\n\n" + Output.printable(problem.message) + (problem.remedy.map { "\n  -> " + Output.printable($0) } ?? "")
        }.joined()
    }

    /// Prints each problem. The last one ends the command.
    package func fail(asJSON: Bool) throws {
        for problem in dropLast() { Output.report(problem.failure, asJSON: asJSON) }
        if let last { throw last.failure }
    }
}
