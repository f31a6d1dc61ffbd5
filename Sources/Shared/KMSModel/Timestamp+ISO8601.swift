// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials

extension Timestamp {
    /// Reads RFC 3339 with any offset, and drops fractions of a second.
    package init?(iso8601 text: String) {
        // The library would turn 30 February into 2 March.
        guard Timestamp(text.prefix(10).filter { $0 != "-" } + "T000000Z") != nil,
            let time = try? Date(text, strategy: .iso8601).timeIntervalSince1970, (0..<2.5e11).contains(time)
        else { return nil }
        self.init(seconds: Int64(time))
    }
}
