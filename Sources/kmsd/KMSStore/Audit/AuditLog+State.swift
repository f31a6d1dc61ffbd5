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
        var isCommitDue: Bool = false
        /// Whether the journal does not count the last change yet, so that a copy without it would go unnoticed.
        var hasUnmarkedChange: Bool = false
        /// Why records do not get into the database. Until they do, none is taken.
        var failure: (any Error)?
        /// The present second as records show it.
        var clock = (time: Timestamp(seconds: 0), shown: "")

        /// - Returns: whether somebody has to schedule the settling.
        mutating func becomeDue() -> Bool {
            defer { isSettlingDue = true }
            return !isSettlingDue
        }

        /// - Returns: whether the caller has to schedule the commit.
        mutating func becomeCommitDue() -> Bool {
            defer { isCommitDue = true }
            return !isCommitDue
        }

        /// From this number on, records fill more pages than a commit's overhead.
        private static var fullCommit: Int { 256 }

        /// Starts the settling that was due.
        ///
        /// - Returns: the journal's files if it is enough to flush them, and nil if it is time to commit.
        mutating func takeFilesToFlush() -> [Int32]? {
            let canWait: Bool = (1..<Self.fullCommit).contains(noted.count) && failure == nil && !hasUnmarkedChange
            isSettlingDue = false
            hasUnmarkedChange = false
            return canWait ? journal.filesWithRecords : nil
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
