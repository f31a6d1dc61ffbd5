// SPDX-License-Identifier: Apache-2.0
import KMSAdmin

extension HostName {
    /// A host name that matches a name or a leading wildcard.
    package static func example(of pattern: String) -> String? {
        pattern == "_"
            ? nil
            : parse(pattern.hasPrefix("*.") ? "kmsctl" + pattern.dropFirst() : String(pattern.trimmingPrefix(".")))
    }
}
