// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSServing

/// Takes a step for several sites, and keeps their failures for the command's end.
struct SiteBatch {
    /// Whether a message must say which site it is about.
    let namesSites: Bool
    private var failures: [CommandFailure] = []

    init(namesSites: Bool) { self.namesSites = namesSites }

    /// The results of those for which the step succeeds.
    mutating func map<InstalledSite, Value>(
        _ sites: [InstalledSite], _ title: (InstalledSite) -> String, _ step: (InstalledSite) throws -> Value
    )
        -> [Value]
    {
        sites.compactMap { site in
            do {
                return try step(site)
            } catch {
                add(CommandFailure(error), of: title(site))
                return nil
            }
        }
    }

    mutating func add(_ failure: CommandFailure, of site: String) {
        var failure = failure
        if namesSites { failure.message = "\(site): \(failure.message)" }
        failures.append(failure)
    }

    /// Prints each failure. The last one ends the command.
    func finish(asJSON: Bool) throws {
        for failure in failures.dropLast() { Output.report(failure, asJSON: asJSON) }
        if let last = failures.last { throw last }
    }
}
