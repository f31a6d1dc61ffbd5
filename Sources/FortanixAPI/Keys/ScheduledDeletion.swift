// SPDX-License-Identifier: Apache-2.0
package import KMSModel

/// The `scheduled_deletion` of a security object. This is an extension of kmsd.
package struct ScheduledDeletion: Codable, Sendable {
    package var date: Timestamp
    /// Whether cancelling the deletion enables the object.
    package var wasEnabled: Bool

    private enum CodingKeys: String, CodingKey {
        case date
        case wasEnabled = "was_enabled"
    }

    package init(date: Timestamp, wasEnabled: Bool) { (self.date, self.wasEnabled) = (date, wasEnabled) }

    /// The default waiting period, in seconds.
    package static var defaultDelay: Int64 { 7 * 86_400 }
    package static var delays: ClosedRange<Int64> { 1...365 * 86_400 }
}
