internal import FoundationEssentials
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// The directory that `kmsd restore` creates. It is filled under another name and then renamed, so that it is complete or
/// absent. A mount point cannot be renamed over, so it is filled in place.
struct RestoreTarget {
    private enum State { case free, mountPoint, occupied }

    private let directory: DataDirectory
    private let state: State

    /// Whether the directory has a KMS, which is moved aside.
    var isOccupied: Bool { state == .occupied }

    /// - Parameter replaces: the directory may have a KMS.
    /// - Throws: `StartError` if the name is taken by anything else but an empty directory or a mount point.
    init(_ given: DataDirectory, replaces: Bool) throws(StartError) {
        try given.checkName()
        let directory = Self.following(given)
        self.directory = directory
        let path = directory.path
        let isLink = Path.target(of: path) != path
        // Renaming "." always fails. Linux checks first whether both names are on one mount, also for a bind mount.
        let isMountPoint = !isLink && rename(path + "/.", path) != 0 && errno == EXDEV
        let isEmpty = !isLink && (try? GivenFile.names(inFolder: path))?.isEmpty ?? false
        let hasKMS = [directory.databaseFile, directory.masterKeyFile, directory.authorityFile].contains(
            where: Path.isTaken)
        func refusal(_ what: String, _ remedy: String) -> StartError {
            StartError("\(path) is \(what); nothing was changed. \(remedy)", .cannotCreate)
        }
        if isLink {
            throw refusal(
                "a symbolic link of another user",
                "If you have created it, run: chown -h \(geteuid()) \(path.shellWord)")
        }
        if isMountPoint {
            guard !replaces || !hasKMS || DirectoryClaim.Command.unfinished(in: directory) != nil else {
                throw refusal(
                    "a mount point, which cannot be moved aside", "Move its files elsewhere, and restore again")
            }
            state = .mountPoint
        } else if isEmpty || !Path.isTaken(path) {
            state = .free
        } else {
            guard hasKMS else { throw refusal("not an empty directory", "Specify a new directory") }
            guard replaces else {
                throw refusal("not an empty directory", "Add --replace, which keeps the present data")
            }
            state = .occupied
        }
    }

    /// Another user's link could lead a restore by root anywhere.
    private static func following(_ directory: DataDirectory) -> DataDirectory {
        var path = directory.path
        var status = stat()
        for _ in 0..<40 {
            guard let next = Path.link(at: path), lstat(path, &status) == 0, [0, geteuid()].contains(status.st_uid)
            else { break }
            path = DataDirectory(next.hasPrefix("/") ? next : Path.parent(of: path) + "/" + next).path
        }
        return DataDirectory(path)
    }

    /// Where the present data goes.
    var keptPath: String {
        var (path, number) = (directory.absolutePath + "-before", 1)
        while Path.isTaken(path) {
            number += 1
            path = "\(directory.absolutePath)-before-\(number)"
        }
        return path
    }

    private var stagingPrefix: String { directory.absolutePath + ".unfinished-" }

    /// - Parameter body: writes the files into the directory that it gets.
    func fill<Value>(_ body: (DataDirectory) throws -> Value) throws -> Value {
        guard state != .mountPoint else {
            return try DirectoryClaim(directory, for: .restore).fill { try body(directory) }
        }
        let staging = try makeStaging()
        do {
            let value = try DirectoryClaim(staging, for: .restore).fill { try body(staging) }
            let kept = keptPath
            guard !isOccupied || rename(directory.absolutePath, kept) == 0 else {
                throw StartError(cannot: "rename \(directory.path) to \(kept)", errno, otherwise: .cannotCreate)
            }
            guard rename(staging.path, directory.absolutePath) == 0 else {
                let number = errno
                if isOccupied { rename(kept, directory.absolutePath) }
                throw StartError(cannot: "create \(directory.path)", number, otherwise: .cannotCreate)
            }
            try FileCheck.sync(Path.parent(of: directory.path))
            return value
        } catch {
            try? FileManager.default.removeItem(atPath: staging.path)
            throw error
        }
    }

    private func makeStaging() throws(StartError) -> DataDirectory {
        // An empty directory that is there tells for whom the new one is.
        let owner = FileOwner(of: directory.path) ?? FileOwner(of: Path.parent(of: directory.path))
        guard let path = TemporaryPath.makeFolder(stagingPrefix) else {
            throw StartError(cannot: "create \(directory.path)", errno, otherwise: .cannotCreate)
        }
        let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        defer { close(descriptor) }
        guard owner?.take(descriptor) ?? true else {
            let number = errno
            rmdir(path)
            throw StartError(cannot: "change the owner of \(directory.path)", number)
        }
        return DataDirectory(path)
    }

    /// Removes the directories of interrupted restores that have kmsd's marker and no master key.
    ///
    /// - Returns: the other ones.
    func removeLeftovers() -> [String] { Self.leftovers(of: directory).filter { !remove($0) }.map(\.path) }

    static func leftovers(of directory: DataDirectory) -> [DataDirectory] { directory.neighbors(".unfinished-") }

    private func remove(_ leftover: DataDirectory) -> Bool {
        guard Path.target(of: leftover.path) == leftover.path,
            DirectoryClaim.Command.unfinished(in: leftover) == .restore,
            let claim = try? DirectoryClaim(leftover, for: .restore)
        else { return false }
        claim.discard()
        return rmdir(leftover.path) == 0
    }
}
