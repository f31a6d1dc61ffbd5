// SPDX-License-Identifier: Apache-2.0

/// How long a problem that does not hurt clients may take to heal by itself. Status and the alarm share this period.
package enum Grace {
    /// A CA's maintenance can take some hours. The renewer tries a failed order five times within this time.
    package static var seconds: Int64 { 6 * 3_600 }

    package static func isOver(since start: Int64?, at now: Int64) -> Bool {
        guard let start else { return false }
        return start < now - seconds
    }
}
