// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin

/// What an approval request concerns and would change, with names instead of IDs.
struct ApprovalSummary {
    let view: ApprovalView
    let client: AdminClient

    var subjects: String? {
        let parts = (view.subjects ?? []).compactMap { subject -> String? in
            guard case .object(let fields) = subject, let field = fields.first else { return nil }
            return "\(field.key == "sobject" ? "object" : field.key) \(text(field.value))"
        }
        return parts.isEmpty ? nil : parts.joined(separator: ", ")
    }

    var digest: String? { view.digest ?? ApprovalBody.digest(of: view.operation, view.body) }

    /// A line for each change of a PATCH.
    var changes: [String] {
        guard view.method == "PATCH", case .object(let fields)? = view.body else { return [] }
        return fields.sorted { $0.key < $1.key }.flatMap { name, value -> [String] in
            if name == "approval_policy", let change = ApprovalBody.policyChange(in: view.body) { return lines(change) }
            let old = view.current?[name].map { "\(text($0)) -> " } ?? ""
            return ["\(label(name)): \(old)\(text(value))"]
        }
    }

    /// The subjects and changes, cut to fit into a table.
    var brief: String? {
        let line = ([subjects, digest].compactMap { $0 } + changes).joined(separator: "; ")
        return line.isEmpty ? nil : line.count > 200 ? String(line.prefix(200)) + "… (see `approval show`)" : line
    }

    private func lines(_ change: ApprovalPolicyChange) -> [String] {
        guard case .set(let new) = change else { return ["removes the approval policy"] }
        guard case .set(let old)? = ApprovalBody.policyChange(in: view.current.map(JSONValue.object)) else {
            return ["quorum: \(text(new))"]
        }
        let removed = members(old, notIn: new.approvers).map { "removes approver \($0)" }
        let added = members(new, notIn: old.approvers).map { "adds approver \($0)" }
        return removed + added + ["quorum: \(text(old)) -> \(text(new))"]
    }

    private func members(_ policy: ApprovalPolicy, notIn others: Set<String>) -> [String] {
        switch policy {
        case .user(let id), .app(let id): others.contains(id) ? [] : [text(policy)]
        case .quorum(_, let all): all.flatMap { members($0, notIn: others) }
        }
    }

    private func text(_ policy: ApprovalPolicy) -> String {
        switch policy {
        case .user(let id): "user " + quoted(client.name(of: Creator(user: id)) ?? id)
        case .app(let id): "app " + quoted(client.name(of: Creator(app: id)) ?? id)
        case .quorum(let required, let all): "\(required) of (\(all.map { text($0) }.joined(separator: ", ")))"
        }
    }

    private func text(_ value: JSONValue) -> String {
        switch value {
        case .text(let string): return quoted(client.knownName(of: string.lowercased()) ?? string)
        case .array(let items): return "[\(items.map { text($0) }.joined(separator: ", "))]"
        case .object(let fields):
            return "{\(fields.map { "\(label($0.key)): \(text($0.value))" }.sorted().joined(separator: ", "))}"
        case .null, .flag, .integer, .number: return (try? Output.compact(value)) ?? ""
        }
    }

    private func label(_ field: String) -> String {
        field.allSatisfy { $0.isLetter || $0 == "_" } ? field : text(JSONValue.text(field))
    }

    /// The requester's text cannot pass for a part of the summary.
    private func quoted(_ text: String) -> String { (try? Output.compact(text)) ?? "" }
}
