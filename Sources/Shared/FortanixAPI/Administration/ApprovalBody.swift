// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSModel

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

    /// What a signature would cover, such as `SHA256 9f86…`; nil for another operation.
    ///
    /// - Parameter sha256: hashes the message of a request that has no digest, as for EdDSA.
    package static func digest(
        of operation: String, _ body: JSONValue?, sha256: ([UInt8]) -> [UInt8]? = { _ in nil }
    ) -> String? {
        if case .array(let batch)? = body {
            let digests = batch.compactMap { digest(of: operation, $0, sha256: sha256) }
            guard !digests.isEmpty else { return nil }
            return "\(digests.count) in a batch: " + digests.joined(separator: ", ")
        }
        guard operation.hasPrefix("/crypto/"), operation.prefix(while: { $0 != "?" }).hasSuffix("/sign"),
            let request = try? JSONDecoder().decode(SignRequest.self, from: JSONEncoder().encode(body))
        else { return nil }
        func text(_ name: String, _ bytes: some Sequence<UInt8>) -> String {
            name + " " + bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
        }
        // No hash is longer, and the KMS refuses such a request when it runs.
        if let hash = request.hash { return text(request.hashAlg?.rawValue ?? "digest", hash.prefix(64)) }
        return request.data.flatMap { sha256(Array($0)) }.map { text("SHA256", $0) }
    }

    /// The policy that a body would set or remove.
    package static func policyChange(in body: JSONValue?) -> ApprovalPolicyChange? {
        guard case .object(let fields)? = body, let policy = fields["approval_policy"] else { return nil }
        return try? JSONDecoder().decode(ApprovalPolicyChange.self, from: JSONEncoder().encode(policy))
    }
}
