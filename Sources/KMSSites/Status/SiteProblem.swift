// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet

/// One cause, with all sites that it affects. So an outage is one line.
package struct SiteProblem {
    package private(set) var statuses: [SiteStatus] = []
    private let cause: CommandFailure

    /// The sites, their state and the cause, as every command prints them.
    package var failure: CommandFailure {
        let state = statuses.first.flatMap { $0.state == .ok ? nil : " [\($0.state.rawValue)]" } ?? ""
        let sites = Output.firstFew(statuses.map { $0.site.isManaged ? $0.site.name : $0.site.title })
        return CommandFailure(cause.code, "\(sites): \(cause.message)\(state)", remedy: cause.remedy)
    }

    package static func all(in statuses: [SiteStatus]) -> [SiteProblem] { all(statuses.map { ($0, $0.problem) }) }

    package static func all(_ causes: [(SiteStatus, CommandFailure?)]) -> [SiteProblem] {
        var problems: [String: SiteProblem] = [:]
        for case (let status, let cause?) in causes {
            problems[cause.sentence + status.state.rawValue, default: SiteProblem(cause: cause)].statuses.append(status)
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
