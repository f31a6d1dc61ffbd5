// SPDX-License-Identifier: Apache-2.0

/// The error of an order that the CA wants to get later, as at a rate limit.
package struct OrderDeferral: Error {
    let reason: String
    package let seconds: Int64

    /// Let's Encrypt's longest limit lasts a week.
    static var maxSeconds: Int64 { 7 * 86_400 }

    init(reason: String, seconds: Int64) {
        self.reason = reason
        self.seconds = min(max(seconds, 1), Self.maxSeconds)
    }
}

/// The error of an order that waits until these web servers answer the CA's challenges.
struct ServersNotReady: Error { let servers: [String] }

/// Limits failed and refused orders to five a day, because CAs count them.
struct OrderBackoff: Codable, Equatable {
    struct Pause: Codable, Equatable {
        let reason: String
        let end: Int64
    }

    /// The times of the latest such orders.
    private var orders: [Int64] = []
    /// The wait that the CA has asked for.
    var pause: Pause?

    private static var maxPerDay: Int { 5 }

    /// The wait after each order, in seconds. The first retries are quick, because a certificate may have only hours left.
    private static var delays: [Int64] { [0, 0, 1_800, 4 * 3_600, 5 * 3_600] }

    mutating func count(at now: Int64) { orders = (plausible(at: now) + [now]).suffix(Self.maxPerDay) }

    /// The CA's wait, unless it is over or stems from a fast clock.
    func activePause(at now: Int64) -> Pause? {
        pause.flatMap { (now + 1...now + OrderDeferral.maxSeconds + 3_600).contains($0.end) ? $0 : nil }
    }

    /// The earliest time for the next order.
    func nextOrder(at now: Int64) -> Int64 {
        let orders = plausible(at: now)
        guard let first = orders.first, let last = orders.last, Self.delays[orders.count - 1] > 0 else { return now }
        return max(last + Self.delays[orders.count - 1], orders.count == Self.maxPerDay ? first + 86_401 : 0)
    }

    /// A clock that was fast must not block orders after its correction.
    private func plausible(at now: Int64) -> [Int64] { orders.filter { $0 < now + 3_600 }.suffix(Self.maxPerDay) }
}
