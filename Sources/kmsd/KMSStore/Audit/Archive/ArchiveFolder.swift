internal import FoundationEssentials
internal import Glibc
internal import KMSModel
internal import KMSSupport

/// A folder with archives of the audit log; `audit-archive` in the data directory is kmsd's own.
package struct ArchiveFolder: Sendable {
    package struct Archive: Sendable {
        package var path: String
        /// Number of its first record.
        package var first: Int64
        /// On the disk.
        package var bytes: Int
        /// When its last record was made.
        var time: Timestamp
    }

    package let path: String

    package init(_ path: String) { self.path = path }

    package init(of directory: DataDirectory) { self.init(directory.path + "/audit-archive") }

    private static var nameParts: (begin: String, end: String) { ("audit-", ".jsonl.gz") }

    /// `audit-000000000001.jsonl.gz`, so that names are in the order of the log.
    static func name(first: Int64) -> String {
        let digits = String(first)
        return nameParts.begin + String(repeating: "0", count: max(0, 12 - digits.count)) + digits + nameParts.end
    }

    func path(first: Int64) -> String { path + "/" + ArchiveFolder.name(first: first) }

    /// In the order of the log. A folder that does not exist has none.
    package func archives() throws(StartError) -> [Archive] {
        guard access(path, F_OK) == 0 || errno != ENOENT else { return [] }
        guard let names = try? FileManager.default.contentsOfDirectory(atPath: path) else {
            throw StartError("cannot list the audit log archive directory \(path)", .permission)
        }
        var archives: [Archive] = []
        for name in names {
            var status = stat()
            guard let first = ArchiveFolder.first(name), stat(path + "/" + name, &status) == 0 else { continue }
            archives.append(
                Archive(
                    path: path + "/" + name, first: first, bytes: Int(status.st_blocks) * 512,
                    time: Timestamp(seconds: Int64(status.st_mtim.tv_sec))))
        }
        return archives.sorted { $0.first < $1.first }
    }

    private static func first(_ name: String) -> Int64? {
        guard name.hasPrefix(nameParts.begin), name.hasSuffix(nameParts.end) else { return nil }
        return Int64(name.dropFirst(nameParts.begin.count).dropLast(nameParts.end.count))
    }

    /// Makes the folder, for the owner of the data directory, if it is not there.
    package func make() throws(StartError) {
        guard mkdir(path, 0o700) == 0 else {
            guard errno == EEXIST else { throw StartError(cannot: "create \(path)", errno, otherwise: .cannotCreate) }
            return
        }
        let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        defer { close(descriptor) }
        guard FileOwner(of: Path.parent(of: path))?.take(descriptor) ?? true else {
            throw StartError(cannot: "change the owner of \(path)", errno)
        }
        try FileCheck.sync(Path.parent(of: path))
    }

    /// Lets one archiver at a time work here: a server, or a command beside it.
    ///
    /// - Parameter waits: for the other one to finish.
    /// - Returns: nil when another one works here.
    package func locked<Value>(waits: Bool, _ body: () throws -> Value) throws -> Value? {
        guard let lock = FileLock(folder: path) else { throw FileCheck.failure("open", path, errno) }
        switch lock.take(waiting: waits) {
        case .taken: return try lock.holding(body)
        case .heldByOther: return nil
        case .failed(let code): throw StartError(cannot: "lock \(path)", code)
        }
    }
}
