internal import Glibc

extension Timestamp {
    /// This machine's clock.
    package static var now: Timestamp { Timestamp(seconds: Int64(time(nil))) }
}
