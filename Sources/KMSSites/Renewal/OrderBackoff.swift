// SPDX-License-Identifier: Apache-2.0

/// Limits failed and refused orders to five a day, because CAs count them.
struct OrderBackoff: Codable, Equatable {
    /// The times of the latest such orders.
    private var orders: [Int64] = []

    private static var maxPerDay: Int { 5 }

    /// The wait after each order, in seconds. The first retries are quick, because a certificate may have only hours left.
    private static var delays: [Int64] { [0, 0, 1_800, 4 * 3_600, 5 * 3_600] }

    mutating func count(at now: Int64) { orders = (plausible(at: now) + [now]).suffix(Self.maxPerDay) }

    /// The earliest time for the next order.
    func nextOrder(at now: Int64) -> Int64 {
        let orders = plausible(at: now)
        guard let first = orders.first, let last = orders.last, Self.delays[orders.count - 1] > 0 else { return now }
        return max(last + Self.delays[orders.count - 1], orders.count == Self.maxPerDay ? first + 86_401 : 0)
    }

    /// A clock that was fast must not block orders after its correction.
    private func plausible(at now: Int64) -> [Int64] { orders.filter { $0 < now + 3_600 }.suffix(Self.maxPerDay) }
}
