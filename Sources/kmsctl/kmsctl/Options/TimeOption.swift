import ArgumentParser
import FoundationEssentials
import KMSModel

/// A point of time on the command line: a date in UTC, a time with its offset, or how long ago it was.
struct TimeOption: ExpressibleByArgument {
    /// Since 1970-01-01T00:00:00Z.
    let seconds: Int64

    init?(argument: String) {
        self.init(argument, now: Timestamp.now.seconds)
    }

    init?(_ text: String, now: Int64) {
        if let ago = DurationOption(argument: text) {
            seconds = now - ago.seconds
            return
        }
        // The API's form has no punctuation, and a date alone is its midnight.
        let plain = text.filter { $0 != "-" && $0 != ":" }.uppercased()
        guard let time = Timestamp(iso8601: text) ?? Timestamp(plain.utf8.count == 8 ? plain + "T000000Z" : plain)
        else {
            return nil
        }
        seconds = time.seconds
    }
}
