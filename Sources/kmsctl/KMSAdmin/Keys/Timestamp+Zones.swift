// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import KMSModel

extension Timestamp {
    /// Parses RFC 3339 with any offset, and drops fractions of a second.
    package init?(inAnyZone text: String) {
        guard let time = try? Date(text, strategy: .iso8601).timeIntervalSince1970, (0..<1e12).contains(time) else {
            return nil
        }
        self.init(seconds: Int64(time))
    }
}
