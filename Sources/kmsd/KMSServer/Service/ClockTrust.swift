// SPDX-License-Identifier: Apache-2.0
package import KMSModel

/// Whether the wall clock can be trusted with deleting records by their age.
///
/// It cannot for an hour after it has skipped a day. That leaves time for NTP or an operator to correct it.
package struct ClockTrust {
    private var lastSeen: Timestamp
    private var lastSkip: ContinuousClock.Instant?

    /// - Parameter lastSeen: the time of the newest audit record before this start.
    package init(lastSeen: Timestamp) { self.lastSeen = lastSeen }

    package mutating func isTrusted() -> Bool {
        let now: Timestamp = .now
        if now.seconds - 86_400 > lastSeen.seconds { lastSkip = .now }
        lastSeen = now
        return lastSkip.map { .now - $0 > .seconds(3_600) } ?? true
    }
}
