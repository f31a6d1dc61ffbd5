internal import FortanixAPI
internal import FoundationEssentials
internal import Glibc
internal import KMSModel

/// What is in the files of a journal. It has to be read before the database: a server that is at work brings records from
/// the one into the other.
package struct JournalFiles {
    package let contents: [[UInt8]]
    /// Whether all its files exist.
    let isComplete: Bool

    /// - Throws: `StartError` when there are files that cannot be read.
    package init(in directory: String) throws(StartError) {
        var contents: [[UInt8]] = []
        for path in AuditJournal.paths(in: directory) { contents.append(try JournalFiles.bytes(path)) }
        self.contents = contents
        isComplete = AuditJournal.paths(in: directory).allSatisfy { access($0, F_OK) == 0 }
    }

    private static func bytes(_ path: String) throws(StartError) -> [UInt8] {
        var status = stat()
        guard stat(path, &status) == 0 else {
            guard errno == ENOENT else { throw FileCheck.failure("read", path, errno) }
            return []
        }
        guard status.st_mode & S_IFMT == S_IFREG else {
            throw StartError(
                "\(path) is not a regular file, but kmsd keeps audit records in a file of that name; move it away",
                .data)
        }
        guard let data = FileManager.default.contents(atPath: path) else {
            throw FileCheck.failure("read", path, errno)
        }
        return Array(data)
    }
}

/// What a server that ended left in the files of the journal.
package struct LeftJournal {
    /// Records that the database does not have, in their order, and the position of the last one.
    package private(set) var records: [UnsettledRecord] = []
    private(set) var position: Int64
    /// Lines that are no records of this log. A power cut may leave some at the end of a file.
    private(set) var damaged = 0
    /// Records that should be there and are not.
    private(set) var missing = 0
    /// Of each file, in bytes, without what comes after the last end of a line: that was never answered.
    private(set) var sizes: [off_t] = []
    /// Records that the log in the database had, at least.
    private(set) var count: Int64 = 0
    private let isComplete: Bool

    /// - Parameter position: up to which the database has the journal's records.
    package init(_ files: JournalFiles, _ chain: AuditChain, after position: Int64) {
        self.position = position
        isComplete = files.isComplete
        var found: [Int64: UnsettledRecord] = [:]
        for bytes in files.contents {
            let end = bytes.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
            sizes.append(off_t(end))
            for line in bytes[..<end].split(separator: UInt8(ascii: "\n")) {
                switch chain.journalEntry(line) {
                case .records(let first, let records)?:
                    for (position, record) in zip(first..., records) { found[position] = record }
                case .mark(let mark)?: count = max(count, mark.count)
                case nil: damaged += 1
                }
            }
        }
        for (position, record) in found.sorted(by: { $0.key < $1.key }) where position > self.position {
            missing += Int(position - self.position) - 1
            self.position = position
            records.append(record)
        }
    }

    /// For `kmsd verify`; nil when all is well.
    package var finding: String? {
        if damaged > 0 {
            let lines = damaged == 1 ? "1 line is" : "\(damaged) lines are"
            return
                "audit journal: \(lines) invalid, "
                + "because of a power failure or because another program wrote to the file"
        }
        guard missing > 0 else { return nil }
        return
            "audit journal: \(missing) records are missing before the last one, "
            + "because of a power failure or because the database was copied without kmsd.sqlite-wal"
    }

    /// For the log, where files or lines of the journal are lost.
    var event: AuditEvent? {
        guard damaged > 0 || missing > 0 || !isComplete else { return nil }
        var problems: [String] = []
        if !isComplete { problems.append("missing at the start: the database may be an older copy") }
        if damaged > 0 || missing > 0 {
            problems.append(
                "damaged: \(damaged > 0 ? "\(damaged) of its lines" : "\(missing) of its records") are lost")
        }
        var event = AuditEvent(system: "The audit log's journal was " + problems.joined(separator: "; it was "))
        event.severity = .error
        return event
    }

    /// What the database lacks of the records that it had; nil: nothing.
    ///
    /// - Parameter records: of the log in the database.
    package func gap(after records: Int64) -> String? {
        guard count > records else { return nil }
        return
            "the database lacks the changes of the audit records \(records + 1) to \(count), which the audit journal "
            + "refers to; it was probably copied without kmsd.sqlite-wal, or is an older copy"
    }
}
