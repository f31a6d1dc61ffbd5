// SPDX-License-Identifier: Apache-2.0
internal import KMSModel

extension KeyDescription {
    /// When the key stops signing, in seconds since the epoch. The date of a revocation is no expiry.
    package var lastSeconds: Int64? { hasFinalState || renewedUntil == .max ? nil : renewedUntil ?? endSeconds }

    package var hasExpired: Bool { lastSeconds ?? .max < Timestamp.now.seconds }

    /// Says that a key has expired, or will soon. Otherwise it returns nil.
    package static func expiryNotice(_ end: Int64?) -> String? {
        guard let end, Expiry.polling.isPassed(from: nil, to: end, at: Timestamp.now.seconds) else { return nil }
        return "\(end < Timestamp.now.seconds ? "expired" : "expires") at \(Timestamp(seconds: end).rfc3339)"
    }

    package static var expiryRemedy: String {
        "Extend its expiry date in the KMS, or move the site to a new key and certificate."
    }

    /// For a KMS whose states do not follow the dates.
    package mutating func deriveStateFromDates() {
        state = hasExpired ? .deactivated : startSeconds ?? 0 > Timestamp.now.seconds ? .preActive : .active
    }
}
