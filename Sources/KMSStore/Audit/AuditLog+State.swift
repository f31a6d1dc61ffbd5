internal import KMSModel

extension AuditLog {
    /// Where the records are. Behind a lock.
    struct State {
        var journal: AuditJournal
        /// Noted, and with no transaction yet.
        var noted: [UnsettledRecord] = []
        /// Those that the transaction under way, or the next one after it has failed, writes.
        var settling: [UnsettledRecord] = []
        /// What is in the database.
        var settled: JournalMark
        var isSettlingDue = false
        /// Why records do not get into the database. Until they do, none is taken.
        var failure: (any Error)?
        /// The present second as records show it.
        var clock = (time: Timestamp(seconds: 0), shown: "")

        /// - Returns: whether somebody has to schedule the settling.
        mutating func becomeDue() -> Bool {
            defer { isSettlingDue = true }
            return !isSettlingDue
        }

        var isEmpty: Bool { noted.isEmpty && settling.isEmpty }

        mutating func record(_ events: [AuditEvent]) -> [UnsettledRecord] {
            let now = Timestamp.now
            if clock.time != now { clock = (now, now.rfc3339) }
            var records: [UnsettledRecord] = []
            records.reserveCapacity(events.count)
            for event in events {
                for use in event.uses { records.append(UnsettledRecord(use, at: now, shown: clock.shown)) }
                records.append(UnsettledRecord(event, at: now, shown: clock.shown))
            }
            return records
        }
    }
}
