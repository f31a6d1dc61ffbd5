// SPDX-License-Identifier: Apache-2.0

/// The time by which reports are judged. It leaves out kmsd's own downtime, in which no server could report.
package struct FleetClock: Sendable {
    package struct Outage: Codable, Sendable {
        package let start: Int64
        package let end: Int64

        package init(start: Int64, end: Int64) {
            self.start = start
            self.end = end
        }
    }

    /// The interval of the timers of sync and renewer.
    package static var reportInterval: Int64 { 300 }

    /// Seconds since 1970.
    package let now: Int64
    private let outages: [Outage]

    package init(now: Int64, outages: [Outage] = []) {
        self.now = now
        self.outages = outages
    }

    /// For how many seconds kmsd has run since a time.
    package func uptime(since time: Int64) -> Int64 {
        let downtime: Int64 = outages.reduce(0) { $0 + max(0, min($1.end, now) - max($1.start, time)) }
        return max(0, now - time - downtime)
    }

    package func isSilent(since time: Int64) -> Bool { uptime(since: time) > 4 * Self.reportInterval }
}
