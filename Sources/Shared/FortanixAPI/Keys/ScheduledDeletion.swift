// SPDX-License-Identifier: Apache-2.0
package import KMSModel

/// The `scheduled_deletion` of a security object. This is an extension of kmsd.
package struct ScheduledDeletion: Codable, Sendable {
    package var date: Timestamp
    /// Whether cancelling the deletion enables the object.
    package var wasEnabled: Bool
    /// The waiting period that was requested, in seconds. Earlier versions did not store it.
    package var delay: Int64?

    private enum CodingKeys: String, CodingKey {
        case date
        case wasEnabled = "was_enabled"
        case delay = "delay_seconds"
    }

    package init(after delay: Int64, wasEnabled: Bool) {
        date = Timestamp(seconds: Timestamp.now.seconds + delay)
        (self.delay, self.wasEnabled) = (delay, wasEnabled)
    }

    /// The default waiting period, in seconds.
    package static var defaultDelay: Int64 { 7 * 86_400 }
    package static var delays: ClosedRange<Int64> { 1...365 * 86_400 }
}
