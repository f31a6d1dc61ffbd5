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

    package static func all(in statuses: [SiteStatus]) -> [SiteProblem] {
        all(statuses.map { ($0, $0.state, $0.problem) })
    }

    package static func all(_ causes: [(SiteStatus, FindingKind, CommandFailure?)]) -> [SiteProblem] {
        var problems: [String: SiteProblem] = [:]
        for case (let status, let state, let cause?) in causes {
            problems[cause.sentence + state.name, default: SiteProblem(state: state, cause: cause)].statuses.append(
                status)
        }
        return problems.sorted { $0.key < $1.key }.map(\.value)
    }
}

extension [SiteProblem] {
    /// Prints each problem. The last one ends the command.
    package func fail(asJSON: Bool) throws {
        for problem in dropLast() { Output.report(problem.failure, asJSON: asJSON) }
        if let last { throw last.failure }
    }
}
