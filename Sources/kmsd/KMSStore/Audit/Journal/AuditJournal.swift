internal import GRDB
internal import Glibc
internal import KMSModel

/// Where records of operations wait for the database: two files that are written in turn, so that one can be emptied
/// when all of it is in the database and on the disk, while the other goes on.
///
/// Records that are written at the same time are one line: position of the first, seconds since the epoch, HMAC, JSON of
/// each. Positions go up from record to record, also from one file to the next and over restarts; the head of the log in
/// the database says up to which one they are in it. An emptied file keeps one line, a `JournalMark`.
///
/// What a killed server wrote is here, as the operating system has it. A power cut may take the end of it.
struct AuditJournal {
    /// A file of the journal. Not `Sendable`: the one `AuditJournal` is behind the audit log's lock.
    private struct File {
        let descriptor: Int32
        var size: off_t = 0
        /// Of its last record.
        var position: Int64 = 0
        /// What it holds, if there are no records in it.
        var mark: JournalMark?
    }

    static func paths(in directory: String) -> [String] {
        [directory + "/audit.journal-0", directory + "/audit.journal-1"]
    }

    /// More than the last corner of a full disk has.
    private static var probeBytes: Int { 32_768 }

    private let chain: AuditChain
    private var files: [File]
    private var current = 0
    /// Of the last record.
    private(set) var position: Int64

    /// Goes on with what is left of the journal.
    ///
    /// - Throws: `StartError` when its files cannot be made or written.
    init(_ left: LeftJournal, in directory: String, chain: AuditChain) throws(StartError) {
        self.chain = chain
        position = left.position
        files = []
        for (path, size) in zip(AuditJournal.paths(in: directory), left.sizes) {
            let descriptor = FileOwner.open(path, O_WRONLY | O_APPEND)
            guard descriptor >= 0, ftruncate(descriptor, size) == 0 else {
                throw FileCheck.failure("write", path, errno)
            }
            files.append(File(descriptor: descriptor, size: size, position: left.position))
        }
    }

    func close() { for file in files { Glibc.close(file.descriptor) } }

    /// The descriptors of the files that hold records.
    var filesWithRecords: [Int32] { files.filter { $0.size > 0 && $0.mark == nil }.map(\.descriptor) }

    /// Writes records; when this returns they outlive the process.
    ///
    /// - Throws: `DatabaseError`, as if the database had failed, with nothing written.
    mutating func append(_ records: [UnsettledRecord], at time: Timestamp) throws {
        try write(chain.journalLine(records, position + 1, at: time), to: current)
        position += Int64(records.count)
        files[current].position = position
        files[current].mark = nil
    }

    /// Writes what means nothing, and takes it back.
    ///
    /// - Throws: `DatabaseError` when there is no writing.
    mutating func probe() throws {
        let size = files[current].size
        try write([UInt8](repeating: 0, count: AuditJournal.probeBytes), to: current)
        _ = ftruncate(files[current].descriptor, size)
        files[current].size = size
    }

    private mutating func write(_ bytes: [UInt8], to index: Int) throws {
        let file = files[index]
        let written = bytes.withUnsafeBytes { Glibc.write(file.descriptor, $0.baseAddress, $0.count) }
        guard written == bytes.count else {
            let number = written < 0 ? errno : ENOSPC
            _ = ftruncate(file.descriptor, file.size)
            throw DatabaseError(resultCode: AuditJournal.resultCode(number), message: "cannot write the audit journal")
        }
        files[index].size += off_t(written)
    }

    /// Writes to the other file from now on, if nothing is in it.
    mutating func turn() {
        if files[1 - current].size == 0 || files[1 - current].mark != nil { current = 1 - current }
    }

    /// Empties the files in which nothing is newer than what is in the database and on the disk.
    ///
    /// - Parameter mark: how much that is.
    mutating func empty(through mark: JournalMark) {
        for index in files.indices where files[index].position <= mark.position {
            // Another emptying may have been faster.
            if let old = files[index].mark, old.count >= mark.count { continue }
            guard ftruncate(files[index].descriptor, 0) == 0 else { return }
            files[index].size = 0
            files[index].mark = nil
            // Without room for it the other file keeps what it has.
            guard (try? write(chain.journalLine(mark), to: index)) != nil else { return }
            files[index].mark = mark
        }
    }

    private static func resultCode(_ number: Int32) -> ResultCode {
        switch number {
        case ENOSPC, EDQUOT: .SQLITE_FULL
        case EROFS, EACCES, EPERM: .SQLITE_READONLY
        default: .SQLITE_IOERR
        }
    }
}
