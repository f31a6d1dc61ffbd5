// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin

/// Prints a line for each object of a copy, and a summary.
struct CopyReport {
    let total: Int
    let asJSON: Bool
    let isDryRun: Bool
    private(set) var counts: [KeyTransfer.Status: Int] = [:]

    mutating func add(_ item: CopySelection.Item, _ outcome: KeyTransfer.Outcome) throws {
        counts[outcome.status, default: 0] += 1
        guard asJSON else {
            let line = [item.object.name, text(outcome.status), outcome.detail].compactMap(\.self)
            let number = counts.values.reduce(0, +)
            return Output.print(Output.printable("[\(number)/\(total)] " + line.joined(separator: ": ")))
        }
        var row = ["name": item.object.name, "status": outcome.status.rawValue, "detail": outcome.detail]
        if let id = outcome.requestID { row["request_id"] = id }
        if item.isReplaced, item.name != item.object.name { row["to_name"] = outcome.name ?? item.name }
        try Output.line(Changed(result: row, changed: [.copied, .revoked].contains(outcome.status)))
    }

    /// Fails if an object failed or waits for approval.
    func finish() throws {
        let summary = KeyTransfer.Status.allCases.compactMap { status in counts[status].map { "\($0) \(text(status))" }
        }
        .joined(separator: ", ")
        var remedies: [String] = []
        if counts[.failed] != nil { remedies.append("Fix the failures above, and run the command again.") }
        if counts[.needsApproval] != nil {
            remedies.append(
                isDryRun
                    ? "Run the command without --dry-run to request approval, and again after the vote."
                    : "Ask the approvers to run `kmsctl approval approve ID`, and then repeat this command."
                        + " Do not fetch the result yourself, because it contains the key.")
        }
        guard remedies.isEmpty else { throw CommandFailure(.refused, summary, remedy: remedies.joined(separator: " ")) }
        if !asJSON { Output.print(summary.isEmpty ? "The group is empty." : summary + ".") }
    }

    private func text(_ status: KeyTransfer.Status) -> String {
        switch status {
        case .wouldCopy: "would be copied"
        case .present: "already present"
        case .needsApproval: "awaiting approval"
        case .wouldRevoke: "would be revoked"
        case .copied, .revoked, .skipped, .failed: status.rawValue
        }
    }
}
