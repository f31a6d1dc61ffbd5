// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials

/// What kmsd and kmsctl need to know about the body of an approval request.
package enum ApprovalBody {
    private static var credentials: Set<String> { ["user_password", "current_password", "new_password", "secret"] }
    /// The inputs of an operation, which approvers need for their decision.
    private static var inputs: Set<String> { ["plain", "wrapped_key", "transient_key"] }
    private static var placeholder: JSONValue { .text("<redacted>") }
    private static var maxDepth: Int { 16 }

    /// The body without passwords, API keys and key material.
    package static func redacted(_ body: JSONValue, keepingInputs: Bool = false) -> JSONValue {
        let body = redacted(body, fields: keepingInputs ? credentials : credentials.union(inputs), depth: 0)
        guard case .object(var fields) = body, case .text? = fields["value"] else { return body }
        if case .text("CERTIFICATE")? = fields["obj_type"] { return body }
        fields["value"] = placeholder
        return .object(fields)
    }

    private static func redacted(_ value: JSONValue, fields secret: Set<String>, depth: Int) -> JSONValue {
        guard depth < maxDepth else { return value }
        switch value {
        case .array(let items): return .array(items.map { redacted($0, fields: secret, depth: depth + 1) })
        case .object(var fields):
            for (name, field) in fields where name != "custom_metadata" {
                if case .text = field, secret.contains(name) {
                    fields[name] = placeholder
                } else {
                    fields[name] = redacted(field, fields: secret, depth: depth + 1)
                }
            }
            return .object(fields)
        case .null, .flag, .integer, .number, .text: return value
        }
    }

    /// The policy that a body would set or remove.
    package static func policyChange(in body: JSONValue?) -> ApprovalPolicyChange? {
        guard case .object(let fields)? = body, let policy = fields["approval_policy"] else { return nil }
        return try? JSONDecoder().decode(ApprovalPolicyChange.self, from: JSONEncoder().encode(policy))
    }
}
