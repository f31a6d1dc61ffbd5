/// A line of the journal that says up to where the database has the log. There is always one, so that a database that
/// lacks its latest changes is noticed.
struct JournalMark: Sendable, Equatable {
    /// Up to this record of the journal.
    var position: Int64 = 0
    /// Records of the whole log, those of changes included.
    var count: Int64 = 0
}

/// What a line of the journal says.
enum JournalLine {
    /// - position: of the first record.
    case records(position: Int64, [UnsettledRecord])
    case mark(JournalMark)
}
