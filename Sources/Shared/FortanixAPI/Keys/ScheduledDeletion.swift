// SPDX-License-Identifier: Apache-2.0
package import FoundationEssentials
package import KMSModel

/// The `scheduled_deletion` of a security object. This is an extension of kmsd.
package struct ScheduledDeletion: Codable, Sendable {
    /// The attributes that an object had before it lost its private key, or was destroyed.
    package struct Previous: Codable, Sendable {
        package var state: ObjectState?
        package var keyOps: KeyOperations
        package let publicOnly: Bool
        package let pubKey: Data?
        /// A certificate. Secret values are never attributes.
        package let value: Data?
        package let customMetadata: [String: String]?

        private enum CodingKeys: String, CodingKey {
            case state, value
            case keyOps = "key_ops"
            case publicOnly = "public_only"
            case pubKey = "pub_key"
            case customMetadata = "custom_metadata"
        }

        package init(_ object: Sobject) {
            (state, keyOps, publicOnly) = (object.state, object.keyOps, object.publicOnly)
            (pubKey, value, customMetadata) = (object.pubKey, object.value, object.customMetadata)
        }
    }

    /// When kmsd erases what was deleted.
    package var date: Timestamp
    /// Whether cancelling the deletion enables the object.
    package var wasEnabled: Bool
    /// The waiting period that was requested, in seconds. Earlier versions did not store it.
    package var delay: Int64?
    /// True if only the key material was deleted. The object then stays visible.
    package var keepsObject: Bool?
    package var previous: Previous?

    private enum CodingKeys: String, CodingKey {
        case date, previous
        case wasEnabled = "was_enabled"
        case delay = "delay_seconds"
        case keepsObject = "keeps_object"
    }

    package init(after delay: Int64, wasEnabled: Bool) {
        date = Timestamp(seconds: Timestamp.now.seconds + delay)
        (self.delay, self.wasEnabled) = (delay, wasEnabled)
    }

    /// The default waiting period, in seconds.
    package static var defaultDelay: Int64 { 7 * 86_400 }
    package static var delays: ClosedRange<Int64> { 1...365 * 86_400 }
}

extension Sobject {
    /// Whether the whole object is deleted, and can still be restored.
    package var isDeleted: Bool { scheduledDeletion != nil && scheduledDeletion?.keepsObject != true }
}
