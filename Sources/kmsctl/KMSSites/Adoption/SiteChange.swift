// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSServices

/// A change to NGINX's sites that the operator sees and confirms first.
package protocol SiteChange {
    /// The plan before `apply`, and the result after it.
    var report: SiteReport { get }
    var isEmpty: Bool { get }
    func apply() throws
    /// What makes the command fail after it has shown the result.
    var failure: CommandFailure? { get }
    /// What the operator is asked before `apply`.
    var question: String { get }
}

extension SiteChange {
    package var failure: CommandFailure? { nil }
    package var question: String { "Continue?" }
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
        /// True if nobody has asked for a skipped site, and else nil.
        var intended: Bool?
    }

    var sites: [Entry] = []
    var notes: [String] = []
    /// The services that an adoption has added.
    var services: [ServiceSteps]?
    /// Whether the command has changed anything.
    package var changed: Bool = false

    /// The failure of a command that has left out a part of its work.
    package var omission: CommandFailure? {
        let skipped = sites.filter { $0.state == .skipped && $0.intended != true }.map(\.site).unique
        guard !skipped.isEmpty else { return nil }
        return CommandFailure(
            .refused, "\(Output.firstFew(skipped)) \(skipped.count == 1 ? "is" : "are") skipped",
            remedy: "The reason is above. If that is intended, add --allow-skipped.")
    }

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

    private var planned: [Entry] { sites.filter { $0.state == .planned } }

    /// The sentences that the plan has for several sites, each with those sites.
    private var sharedDetails: [String: [String]] {
        var owners: [String: [String]] = [:]
        for entry in planned {
            for sentence in entry.details.unique { owners[sentence, default: []].append(entry.site) }
        }
        // The first sentence is the site's action. It stays with the site unless all have the same.
        let count = planned.count
        for action in planned.compactMap(\.details.first) where owners[action]?.count != count { owners[action] = nil }
        return owners.filter { $0.value.count > 1 }
    }

    /// One section for each set of sites, in the plan's order.
    private func sections(for shared: [String: [String]]) -> [String] {
        let count = planned.count
        let sentences = planned.flatMap(\.details).unique
        let byOwners = Dictionary(grouping: sentences) { shared[$0] }
        var lines: [String] = []
        for owners in sentences.compactMap({ shared[$0] }).unique {
            let subject = owners.count == count ? "each site that changes" : owners.joined(separator: ", ")
            lines.append("For \(subject):")
            lines += byOwners[owners, default: []].map { "  \($0)" }
        }
        return lines
    }

    package var text: String {
        let shared = sharedDetails
        var lines: [String] = []
        for entry in sites {
            lines.append(entry.state == .planned ? "\(entry.site):" : "\(entry.site): \(entry.state.rawValue)")
            lines += entry.details.filter { entry.state != .planned || shared[$0] == nil }.map { "  \($0)" }
        }
        lines += sections(for: shared)
        if !lines.isEmpty, !notes.isEmpty { lines.append("") }
        return (lines + notes).map { Output.printable($0) }.joined(separator: "\n")
    }
}
