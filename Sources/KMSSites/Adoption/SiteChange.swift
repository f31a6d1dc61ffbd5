// SPDX-License-Identifier: Apache-2.0
import CommandSupport

/// A change to NGINX's sites that the operator sees and confirms first.
package protocol SiteChange {
    /// The plan before `apply`, and the result after it.
    var report: SiteReport { get }
    var isEmpty: Bool { get }
    func apply() throws
    /// What makes the command fail after it has shown the result.
    var failure: CommandFailure? { get }
}

extension SiteChange {
    package var failure: CommandFailure? { nil }
}

package struct SiteReport: Encodable {
    package struct Entry: Encodable, Hashable {
        enum State: String, Encodable {
            case planned, adopted, unchanged, repaired, failed, skipped, restored, removed, deleted
        }

        let site: String
        let state: State
        var key: String?
        var details: [String] = []
    }

    var sites: [Entry] = []
    var notes: [String] = []
    /// Whether the command has changed anything.
    package var changed: Bool = false

    /// The part of a plan that the result will not repeat. Before a question, it also has what is left out.
    package func preview(beforeQuestion asks: Bool) -> SiteReport {
        SiteReport(sites: sites.filter { $0.state == .planned || (asks && $0.state != .unchanged) }, notes: notes)
    }

    /// This result without the sentences that the operator has read already.
    package func omitting(_ shown: SiteReport) -> SiteReport {
        let known = Set(shown.sites)
        let entries = sites.map { known.contains($0) ? Entry(site: $0.site, state: $0.state) : $0 }
        return SiteReport(sites: entries, notes: notes.filter { !shown.notes.contains($0) })
    }

    /// The sentences that the plan has for each of several sites.
    private var sharedDetails: [String] {
        let planned = sites.filter { $0.state == .planned }
        guard planned.count > 1, let first = planned.first else { return [] }
        return first.details.filter { sentence in planned.allSatisfy { $0.details.contains(sentence) } }
    }

    package var text: String {
        let shared = sharedDetails
        var lines: [String] = []
        for entry in sites {
            lines.append(entry.state == .planned ? "\(entry.site):" : "\(entry.site): \(entry.state.rawValue)")
            lines += entry.details.filter { entry.state != .planned || !shared.contains($0) }.map { "  \($0)" }
        }
        if !shared.isEmpty { lines += ["For each site that changes:"] + shared.map { "  \($0)" } }
        if !lines.isEmpty, !notes.isEmpty { lines.append("") }
        return (lines + notes).map { Output.printable($0) }.joined(separator: "\n")
    }
}
