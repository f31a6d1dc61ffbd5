internal import Glibc
internal import KMSStore
internal import KMSSupport

/// A file that the operator has a command write. A wrong name must not cost what is there.
enum OutputFile {
    /// Where the file is, without symbolic links.
    ///
    /// - Parameter directory: whose files kmsd alone writes; it need not exist.
    /// - Throws: `StartError` 73 for what is no ordinary file, such as a device, and for a place in the directory.
    static func place(_ path: String, outsideOf directory: DataDirectory) throws(StartError) -> String {
        guard !path.isEmpty else { throw StartError("the output file name is empty; specify a file", .usage) }
        let place = try resolved(path)
        guard try !isInside(place, directory.path) else {
            throw StartError(
                "\(path) is in the data directory \(directory.path), and was not changed; specify a file elsewhere",
                .cannotCreate)
        }
        return place
    }

    /// `--force` is for older backups. A mistyped name must not destroy a key or the database behind a symbolic link.
    static func refuseIrreplaceable(_ place: String, named file: String, _ directory: DataDirectory) throws(StartError)
    {
        let start = Self.start(of: place)
        // Byte 18 is 2 in a database with a write-ahead log, such as another kmsd's. A backup has no such log.
        let isDatabase =
            FileIdentity(of: place) == FileIdentity(of: directory.databaseFile)
            || (start.starts(with: "SQLite format 3".utf8) && start[18] == 2)
        // A passphrase, a PEM key and an exported key are text. A damaged backup is not.
        let text = start.prefix { $0 != 0 }
        let isText =
            !"SQLite format 3".utf8.starts(with: text) && text.allSatisfy { $0 >= 0x20 || (9...13).contains($0) }
            && (start.dropFirst(text.count).allSatisfy { $0 == 0 } || start.starts(with: [0xFF, 0xFE]))
        guard isDatabase || isText || MasterKeyFile.mayBe(at: place) else { return }
        throw StartError(
            "\(file) \(isDatabase ? "is the database of a server" : "may hold a key") and was not changed; specify another file",
            .cannotCreate)
    }

    /// The first 20 bytes, padded with zeros.
    private static func start(of path: String) -> [UInt8] {
        var bytes = [UInt8](repeating: 0, count: 20)
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else { return bytes }
        defer { close(descriptor) }
        _ = read(descriptor, &bytes, 20)
        return bytes
    }

    private static func resolved(_ path: String) throws(StartError) -> String {
        var status = stat()
        if lstat(path, &status) == 0 {
            guard let place = Path.resolved(path) else { throw failure(path) }
            guard stat(place, &status) == 0 else { throw failure(path) }
            guard status.st_mode & S_IFMT == S_IFREG else {
                throw StartError(
                    "\(path) is not a regular file, and was not changed; specify another file", .cannotCreate)
            }
            return place
        }
        guard errno == ENOENT, path.last != "/", let name = path.split(separator: "/").last,
            let parent = Path.resolved(Path.parent(of: path))
        else { throw failure(path) }
        return (parent == "/" ? "" : parent) + "/" + name
    }

    /// Whether one of the directories above the place is this one. Compared by identity: there may be other ways to it,
    /// such as bind mounts.
    private static func isInside(_ place: String, _ directory: String) throws(StartError) -> Bool {
        guard let wanted = FileIdentity(of: directory) else { return false }
        var above = place
        while above != "/" {
            above = Path.parent(of: above)
            guard let identity = FileIdentity(of: above) else { throw failure(above) }
            if identity == wanted { return true }
        }
        return false
    }

    private static func failure(_ path: String) -> StartError {
        StartError(cannot: "write \(path)", errno, otherwise: .cannotCreate)
    }
}
