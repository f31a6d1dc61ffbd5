// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSModel
import KMSSupport

/// Prints what a change did to a key, and which related keys it left out.
struct KeyChangeReport {
    let change: KeyChange
    let kms: any KeyManager
    let asJSON: Bool
    /// Whether each JSON object gets one line, because there may be several.
    let asLines: Bool

    private struct Row: Encodable {
        var fields: any Encodable
        var remaining: [RemainingKey]

        func encode(to encoder: any Encoder) throws {
            try fields.encode(to: encoder)
            if !remaining.isEmpty { try ["remaining": remaining].encode(to: encoder) }
        }
    }

    /// Throws after printing if a target failed.
    func print(_ result: KeyChangeResult) throws {
        for (index, (key, object)) in result.changed.enumerated() {
            let isLast = index == result.changed.count - 1
            let row = Row(
                fields: Changed(result: fields(key, object), changed: key.isAltered),
                remaining: isLast ? result.remaining : [])
            if asJSON, asLines {
                try Output.line(row)
            } else {
                try Output.show(row, asJSON: asJSON) { Output.printable(sentence(key, object)) }
            }
            if change == .enable, let state = object?.state, state != .active {
                Output.note("\"\(key.name)\" still cannot sign or encrypt, because its state is \(state.rawValue)")
            }
        }
        if !asJSON, !result.changed.isEmpty { print(result.remaining, suggestsOption: result.failed.isEmpty) }
        guard var failure = result.failed.first?.failure else { return }
        if result.changed.count + result.failed.count > 1 {
            failure.message += "; failed versions: " + result.failed.map(\.target.label).joined(separator: ", ")
        }
        // The operator may complete the change with an approval, which covers only one version.
        let others = result.remaining.dropLast(result.failed.count)
        if result.changed.isEmpty, change.stopsKey, !others.isEmpty {
            failure.message +=
                "; the command also leaves out these related keys: "
                + others.map(\.label).joined(separator: ", ")
        }
        throw failure
    }

    private func fields(_ key: KeyTarget, _ object: Sobject?) -> any Encodable {
        if let object, change != .disable, change != .enable { return kms.view(object) }
        var fields: [String: JSONValue] = ["kid": .text(key.id), "name": .text(key.name)]
        fields[change == .delete || change == .softDelete ? "deleted" : "enabled"] = .flag(change != .disable)
        return fields
    }

    private func sentence(_ key: KeyTarget, _ object: Sobject?) -> String {
        switch change {
        case .disable: "Disabled key \(key.name) (\(key.id))."
        case .enable: "Enabled key \(key.name) (\(key.id))."
        case .delete: "Deleted key \(key.name) (\(key.id))."
        case .revoke:
            "Revoked key \(key.name)."
                + (object?.links?.replacement == nil ? " To replace it, run `kmsctl key rotate`." : "")
        case .scheduleDeletion:
            "Deleted key \(key.name) (\(key.id)). Until \(object?.scheduledDeletion?.date.rfc3339 ?? "-"),"
                + " `kmsctl key restore \(key.id)` undoes this."
        case .softDelete:
            "Deleted key \(key.name) (\(key.id)). `kmsctl key restore \(key.id.shellWord)` undoes this."
                + " OpenBao keeps the key and its name until you run `kmsctl key delete --now \(key.id.shellWord)`."
        case .restore:
            "Restored key \(object?.name ?? key.name). It is \(object?.enabled == false ? "still disabled" : "enabled")."
        }
    }

    private func print(_ remaining: [RemainingKey], suggestsOption: Bool) {
        guard !remaining.isEmpty else { return }
        let state = change.stopsKey ? "usable" : change == .enable ? "disabled" : "deleted"
        Output.print("These related keys are still \(state):")
        for key in remaining {
            let relation =
                switch key.relation {
                case .version: "another version"
                case .copy: "a copy of the key material"
                case .possibleVersion: "possibly another version, but no link confirms it"
                case .unknown: "unless it was deleted; you cannot see it, so ask an account administrator"
                }
            let detail = change.stopsKey && key.enabled == false ? "; disabled, but not revoked" : ""
            Output.print(Output.printable("  \(key.label): \(relation)\(detail)"))
        }
        let hasVersions = suggestsOption && remaining.contains { $0.relation == .version }
        Output.print(
            "To change one, repeat the command with its ID."
                + (hasVersions ? " To change every version, use one of these IDs and --all-versions." : ""))
    }
}
