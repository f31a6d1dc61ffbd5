internal import FoundationEssentials
internal import Glibc
internal import KMSStore
internal import KMSSupport

/// The directory that `kmsd restore` creates. It is filled under another name and then renamed, so that it is complete or
/// absent. A mount point cannot be renamed over, so it is filled in place.
struct RestoreTarget {
    private let directory: DataDirectory
    private let isMountPoint: Bool

    /// - Throws: `StartError` if the name is taken by anything but an empty directory or a mount point.
    init(_ directory: DataDirectory) throws(StartError) {
        try directory.checkName()
        let path = directory.path
        let isLink = Path.target(of: path) != path
        // Renaming "." always fails. Linux checks first whether both names are on one mount, also for a bind mount.
        let isMountPoint = !isLink && rename(path + "/.", path) != 0 && errno == EXDEV
        let isEmpty = !isLink && (try? GivenFile.names(inFolder: path))?.isEmpty ?? false
        guard isMountPoint || isEmpty || !Path.isTaken(path) else {
            let what = isLink ? "a symbolic link" : "not an empty directory"
            throw StartError("\(path) is \(what); nothing was changed. Specify a new directory", .cannotCreate)
        }
        self.directory = directory
        self.isMountPoint = isMountPoint
    }

    private var stagingPrefix: String { directory.path + ".unfinished-" }

    /// - Parameter body: writes the files into the directory that it gets.
    func fill<Value>(_ body: (DataDirectory) throws -> Value) throws -> Value {
        guard !isMountPoint else { return try DirectoryClaim(directory, for: .restore).fill { try body(directory) } }
        let staging = try makeStaging()
        do {
            let value = try DirectoryClaim(staging, for: .restore).fill { try body(staging) }
            guard rename(staging.path, directory.path) == 0 else {
                throw StartError(cannot: "create \(directory.path)", errno, otherwise: .cannotCreate)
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
    func removeLeftovers() -> [String] {
        let parent = Path.parent(of: directory.path)
        let prefix = stagingPrefix.split(separator: "/").last.map(String.init) ?? stagingPrefix
        let names = ((try? GivenFile.names(inFolder: parent)) ?? []).filter { $0.hasPrefix(prefix) }
        return names.sorted().map { parent + "/" + $0 }.filter { !remove(DataDirectory($0)) }
    }

    private func remove(_ leftover: DataDirectory) -> Bool {
        guard Path.target(of: leftover.path) == leftover.path,
            DirectoryClaim.Command.unfinished(in: leftover) == .restore,
            let claim = try? DirectoryClaim(leftover, for: .restore)
        else { return false }
        claim.discard()
        return rmdir(leftover.path) == 0
    }
}
