// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
internal import FoundationEssentials

/// What the result of an approved request holds. A route that is not listed here is assumed to return a secret.
enum ResultKind: Sendable {
    /// A key (plain, wrapped or transient), its digest, a plaintext, an API key or the state of a multi-part operation.
    case secret
    /// The public output of a key, or the attributes of an object that was created from it.
    case use
    /// The attributes of what the request changed.
    case change

    init(_ operation: String, body: JSONValue?) {
        if case .object(let fields)? = body, case .flag(true)? = fields["transient"] {
            self = .secret
            return
        }
        switch Self.lastSegment(of: operation) {
        case "sign", "verify", "encrypt", "mac", "macverify", "csr", "kcv", "copy", "derive", "agree", "unwrapkey":
            self = .use
        case "activate", "revoke", "destroy", "private", "scheduled_deletion", "rekey", "replace", "reset_secret",
            "totp", "accounts":
            self = .change
        case let id where UUID(uuidString: id) != nil:
            self = operation.hasPrefix("/sys/v1/plugins/") ? .use : .change
        default: self = .secret
        }
    }

    static func lastSegment(of operation: String) -> String {
        String(operation.prefix { $0 != "?" && $0 != "#" }.split(separator: "/").last ?? "")
    }
}
