internal import CStorage
internal import Glibc
internal import KMSModel
internal import KMSSupport

/// Writes an archive: lines (`ArchiveLine`), compressed with gzip. Without a chain value for each record it takes a
/// fortieth of the room that the records have in the database.
final class ArchiveWriter {
    /// Records between two marks.
    private static var interval: Int64 { 100 }

    private let path: String
    private var file: AtomicFile
    private var stream: gzFile?
    /// The end of the last record.
    private(set) var end: AuditLink.Mark
    /// The lines since the last mark.
    private var text: [UInt8] = []

    /// - Parameter begin: the end of the record before the first one.
    init(_ path: String, after begin: AuditLink.Mark) throws(StartError) {
        self.path = path
        end = begin
        guard let new = AtomicFile(path, temporarySuffix: ".unfinished", mode: 0o600),
            FileOwner(of: Path.parent(of: path))?.take(new.descriptor) ?? true
        else { throw FileCheck.failure("write", path, errno) }
        file = new
        // It takes what it closes; the other one is for the flush.
        stream = gzdopen(dup(file.descriptor), "wb3")
        try mark()
    }

    deinit {
        if let stream { gzclose_w(stream) }
    }

    func append(_ sequence: Int64, record: UnsafeRawBufferPointer, chain: UnsafeRawBufferPointer) throws(StartError) {
        text.append(contentsOf: record)
        text.append(UInt8(ascii: "\n"))
        end.sequence = sequence
        end.chain.removeAll(keepingCapacity: true)
        end.chain.append(contentsOf: chain)
        if sequence.isMultiple(of: ArchiveWriter.interval) { try mark() }
    }

    /// Flushes the archive and gives it its name.
    ///
    /// - Parameter time: of the last record; the file gets it as the time of its last change.
    func finish(at time: Timestamp) throws(StartError) {
        if !text.isEmpty { try mark() }
        guard let stream = stream.take(), gzclose_w(stream) == Z_OK else { throw failure }
        let moment = timespec(tv_sec: Int(time.seconds), tv_nsec: 0)
        guard futimens(file.descriptor, [moment, moment]) == 0, file.commit() else { throw failure }
    }

    /// Writes the waiting lines and a mark.
    private func mark() throws(StartError) {
        text.append(contentsOf: ArchiveLine.text(end))
        defer { text.removeAll(keepingCapacity: true) }
        guard let stream else { throw StartError("there is not enough memory to write \(path)", .software) }
        let written = text.withUnsafeBytes { gzwrite(stream, $0.baseAddress, UInt32($0.count)) }
        guard written == text.count else { throw failure }
    }

    private var failure: StartError { FileCheck.failure("write", path, errno) }
}
