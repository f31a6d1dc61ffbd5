// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSSupport

/// The remedy for a request that needs approval.
package enum ApprovalHint {
    package static func remedy(method: String, path: String, body: [UInt8]?) -> String {
        let command =
            (keyCopy(for: path).map { $0 + " " } ?? "")
            + "Request approval: kmsctl approval request \(method) \(path.shellWord)"
        guard let body else { return command + "." }
        guard let value = try? JSONDecoder().decode(JSONValue.self, from: Data(body)),
            let shown = try? Output.compact(ApprovalBody.redacted(value))
        else { return command + " --body FILE." }
        guard shown == (try? Output.compact(value)) else {
            return command + " --body FILE. FILE holds this body, with the secret filled in: \(shown)"
        }
        return command + " --body-json \(shown.shellWord)"
    }

    /// The safer alternative to an export; nil for other paths.
    package static func keyCopy(for path: String) -> String? {
        guard path.hasSuffix("/export") else { return nil }
        return
            "To move a key to another KMS, use `kmsctl key copy`, which requests the approval and never prints the key."
    }
}
