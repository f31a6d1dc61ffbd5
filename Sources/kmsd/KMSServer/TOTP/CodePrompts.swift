// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

/// The prompts for a second factor that no code has followed yet. They are the best sign of a stolen password.
final class CodePrompts: Sendable {
    private struct Entry: Sendable {
        var count = 0
        let since = ContinuousClock.now
    }

    /// How long a user has to enter a code.
    static var timeout: Duration { .seconds(180) }
    /// Beyond this number of entries, prompts are counted per user, without their address.
    private static var maxEntries: Int { 500 }

    private let entries = Locked<[FailedLogins.Source: Entry]>([:])

    func add(_ source: FailedLogins.Source) {
        entries.withLock { entries in
            var source = source
            if entries[source] == nil, entries.count >= Self.maxEntries { source.address = nil }
            entries[source, default: Entry()].count += 1
        }
    }

    /// A code answers only one prompt, so the user's login does not hide an attacker behind the same proxy.
    func answer(_ source: FailedLogins.Source) {
        entries.withLock { entries in
            entries[source]?.count -= 1
            if entries[source]?.count == 0 { entries[source] = nil }
        }
    }

    /// An enrollment, which can take several attempts, answers all prompts of its source.
    func clear(_ source: FailedLogins.Source) { entries.withLock { $0[source] = nil } }

    /// Removes the prompts of each source whose first one has this age, and returns their numbers.
    func take(olderThan age: Duration) -> [FailedLogins.Source: Int] {
        entries.withLock { entries in
            let due = entries.filter { $0.value.since.duration(to: .now) >= age }
            for source in due.keys { entries[source] = nil }
            return due.mapValues { $0.count }
        }
    }
}
