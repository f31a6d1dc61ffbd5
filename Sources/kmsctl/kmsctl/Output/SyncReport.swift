// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSChains
import KMSFleet
import KMSModel
import KMSServing

/// The output of a sync.
enum SyncReport {
    private struct Event: Encodable {
        let site: String
        let event: String = "deployed"
        let file: String
        let not_after: String?
        let changed: Bool = true
    }

    private struct FileEvent: Encodable {
        let event: String = "configured"
        let file: String
        let changed: Bool = true
    }

    /// Prints a line of JSON for each file of NGINX's configuration that has changed.
    static func show(configured files: [String]) throws {
        for file in files { try Output.line(FileEvent(file: file)) }
    }

    static func finish(_ outcomes: [SiteSync.Outcome], asJSON: Bool) throws {
        try show(outcomes, asJSON: asJSON)
        try fail(outcomes, asJSON: asJSON)
    }

    /// Prints what has changed.
    static func show(_ outcomes: [SiteSync.Outcome], asJSON: Bool) throws {
        for outcome in outcomes where outcome.completed != nil {
            let site = outcome.site
            let expiry = outcome.status.observation.installed.map { Timestamp(seconds: $0.expiry).rfc3339 }
            if asJSON {
                try Output.line(Event(site: site.name, file: site.certificateFile, not_after: expiry))
            } else {
                let result = expiry.map { "certificate deployed, valid until \($0)" } ?? "placeholder deployed"
                Output.print(Output.printable("\(site.name): \(result)"))
            }
        }
    }

    /// Fails for each site that was not deployed or renewed.
    ///
    /// - Parameter includesNeeds: whether to fail for a site that is served, but needs a new certificate or key.
    static func fail(_ outcomes: [SiteSync.Outcome], includesNeeds: Bool = false, asJSON: Bool) throws {
        let causes = outcomes.map { outcome in
            let status = outcome.status
            let hasNeed = includesNeeds && status.severity == .failure && !status.isBroken
            return (status, outcome.failure ?? (hasNeed ? status.problem : nil))
        }
        try SiteProblem.all(causes).fail(asJSON: asJSON)
    }

    /// Prints the steps, and fails for the sites that no step would repair.
    static func show(plan: [(status: SiteStatus, steps: [SiteStep])], files: [String], asJSON: Bool) throws {
        for (status, steps) in plan {
            for step in steps {
                if asJSON {
                    try Output.line([
                        "site": status.site.name, "event": "planned", "state": status.state.name,
                        "step": step.rawValue,
                    ])
                } else {
                    Output.print(
                        Output.printable("\(status.site.name): would \(step.action) [\(status.state.name)]"))
                }
            }
        }
        for file in files {
            if asJSON {
                try Output.line(["file": file, "event": "planned", "step": "configure"])
            } else {
                Output.print(Output.printable("would change \(file), so that NGINX answers the CA's challenges"))
            }
        }
        if !asJSON { Output.print("This was a dry run, so nothing was changed.") }
        var stuck = plan.filter { $0.steps.isEmpty && $0.status.severity == .failure }
        if !files.isEmpty { stuck.removeAll { $0.status.state == .challengeUnanswered } }
        try SiteProblem.all(in: stuck.map(\.status)).fail(asJSON: asJSON)
    }
}
