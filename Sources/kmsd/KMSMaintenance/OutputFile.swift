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
