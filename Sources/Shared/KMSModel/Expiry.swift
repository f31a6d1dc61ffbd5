// SPDX-License-Identifier: Apache-2.0

/// A threshold before the end of a certificate, key or credential. Both of its limits must be passed.
package struct Expiry: Sendable {
    package let seconds: Int64
    /// The share of the lifetime. It keeps short-lived certificates from being always late.
    private let share: Double

    /// Status fails from here on. ACME clients renew earlier: when a third of the lifetime, or 30 days, are left.
    package static var overdue: Expiry { Expiry(seconds: 20 * 86_400, share: 1 / 4) }
    /// Status fails for a CA of our own. Its clients need time to install the next certificate.
    package static var authority: Expiry { Expiry(seconds: 90 * 86_400, share: 1 / 4) }
    /// The console highlights an end from here on, whatever the lifetime.
    package static var console: Expiry { Expiry(seconds: 30 * 86_400, share: 1) }
    /// The agents poll more often, and log the event `expiring`. The module logs the end of a key.
    package static var polling: Expiry { Expiry(seconds: 14 * 86_400, share: 1 / 3) }
    /// The threshold of the Prometheus rules in kms-alerts.yml.
    package static var alert: Expiry { Expiry(seconds: 10 * 86_400, share: 0.15) }

    /// - Parameter start: nil if the lifetime is unknown.
    package func isPassed(from start: Int64?, to end: Int64, at now: Int64) -> Bool {
        // The dates come from outside, and a difference of doubles cannot overflow.
        let remaining = Double(end) - Double(now)
        guard remaining < Double(seconds) else { return false }
        guard let start, start < end else { return true }
        return remaining < share * (Double(end) - Double(start))
    }

    package func isPassed(by validity: ClosedRange<Int64>, at now: Int64) -> Bool {
        isPassed(from: validity.lowerBound, to: validity.upperBound, at: now)
    }
}
