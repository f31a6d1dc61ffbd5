internal import KMSSupport

/// Bounds what failed logins cost, whatever names they use: audit records, log lines and password hashes.
///
/// The first failures of each interval get a record each. The others are counted, and summarized when the interval ends.
/// A correct API key is never refused here, so an attacker cannot lock out an app that shares its address.
package final class FailedLogins: Sendable {
    /// What the failures of one summary have in common.
    package struct Source: Sendable, Hashable {
        /// nil: any address that did not fit into the table.
        package var address: String?
        package var actorType: String
        /// The id and account of the app or user; nil: the names are unknown.
        package var actor: String?
        package var account: String?

        package init(address: String?, actorType: String, actor: String? = nil, account: String? = nil) {
            self.address = address
            self.actorType = actorType
            self.actor = actor
            self.account = account
        }
    }

    private struct State: Sendable {
        var recorded: [String?: Int] = [:]
        var total = 0
        var summaries: [Source: Int] = [:]
        /// The password comparisons in progress, by address.
        var hashing: [String?: Int] = [:]
    }

    static var interval: Duration { .seconds(300) }
    /// The individual records of an interval, for one address and for all.
    package static var maxRecordsPerAddress: Int { 50 }
    package static var maxRecords: Int { 500 }
    /// The summaries of an interval that name an address.
    package static var maxSummaries: Int { 100 }

    private let state = Locked(State())
    let prompts = CodePrompts()

    package init() {}

    /// Counts a failure.
    ///
    /// - Returns: whether it gets a record of its own.
    package func count(_ source: Source) -> Bool {
        state.withLock { state in
            if state.total < FailedLogins.maxRecords,
                state.recorded[source.address, default: 0] < FailedLogins.maxRecordsPerAddress
            {
                state.total += 1
                state.recorded[source.address, default: 0] += 1
                return true
            }
            var source = source
            if state.summaries[source] == nil, state.summaries.count >= FailedLogins.maxSummaries {
                source.address = nil
            }
            state.summaries[source, default: 0] += 1
            return false
        }
    }

    /// Starts the next interval.
    ///
    /// - Returns: the numbers of failures that got no record.
    package func endInterval() -> [Source: Int] {
        state.withLock { state in
            defer { state = State(hashing: state.hashing) }
            return state.summaries
        }
    }

    /// Reserves a password comparison, which takes a core for 0.1 s. An address that has used up its records gets one at a
    /// time.
    ///
    /// - Returns: whether the comparison may run. If so, the caller must call `finishHashing`.
    package func beginHashing(from address: String?) -> Bool {
        state.withLock { state in
            let isLimited = state.recorded[address, default: 0] >= FailedLogins.maxRecordsPerAddress
            guard !isLimited || state.hashing[address] == nil else { return false }
            state.hashing[address, default: 0] += 1
            return true
        }
    }

    package func finishHashing(from address: String?) {
        state.withLock { state in
            let left = state.hashing[address, default: 0] - 1
            state.hashing[address] = left > 0 ? left : nil
        }
    }
}
