internal import KMSModel

/// A stretch of time in parts of equal length, which begin on whole hours or days of UTC.
package struct UsageSpan: Sendable {
    /// Parts, at the most; a further one comes where the stretch does not begin with one.
    private static var most: Int { 1_000 }
    private static var usual: Int { 24 }
    /// Parts of a day.
    private static var hours: [Int64] { [1, 2, 3, 4, 6, 8, 12] }
    /// The last second of the year 9999.
    private static var end: Int64 { 253_402_300_799 }

    /// In seconds since 1970.
    let start: Int64
    let last: Int64
    /// In seconds.
    let length: Int64
    /// In which the tally has them.
    let unit: UsageUnit

    var count: Int { Int((last - start) / length) + 1 }

    /// `num_points`, `range_from` and `range_to`. Without them: the last 24 hours.
    package init(from: Int?, to: Int?, points: Int?) throws(KMSError) {
        let now = Timestamp.now.seconds
        last = min(to.map(Int64.init) ?? now, UsageSpan.end)
        let first = from.map(Int64.init) ?? max(last - UsageUnit.day.rawValue, 0)
        guard first <= last else {
            throw .badRequest("Query parameter \"range_from\" must not be after \"range_to\"")
        }
        let points = Int64(min(max(points ?? UsageSpan.usual, 1), UsageSpan.most))
        let shortest = (last - first + points - 1) / points
        let hours = UsageSpan.hours.map { $0 * UsageUnit.hour.rawValue }
        if first > now - UsageStore.hoursKept, let length = hours.first(where: { $0 >= shortest }) {
            self.length = length
            unit = .hour
        } else {
            let day = UsageUnit.day.rawValue
            length = max((shortest + day - 1) / day, 1) * day
            unit = .day
        }
        start = first - first % length
    }

    func index(of time: Int64) -> Int { Int((time - start) / length) }

    func start(of index: Int) -> Timestamp { Timestamp(seconds: start + Int64(index) * length) }
}
