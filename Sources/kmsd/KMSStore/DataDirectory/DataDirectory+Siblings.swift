// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import Glibc
internal import KMSSupport

/// The folders for what must not be in a copy of the data directory, or must outlive it.
extension DataDirectory {
    /// The directory of kmsd.service and of the container image.
    package static var packaged: String { "/var/lib/kmsd/data" }

    package var isPackaged: Bool { absolutePath == Self.packaged }
    package var absolutePath: String { DataDirectory(URL(filePath: path).absoluteURL.standardized.path).path }
    package var backups: BackupFolder { BackupFolder(of: self) }

    /// Such as `DIR-key`. Those of the packaged directory are outside the user's home too.
    func sibling(_ name: String) -> String { "\(isPackaged ? Path.parent(of: Self.packaged) : absolutePath)-\(name)" }

    /// Makes such a folder for the owner of the data, unless it exists.
    func makeSibling(_ folder: String) throws(StartError) {
        let place = Path.target(of: folder)
        guard mkdir(place, 0o700) == 0 else {
            guard errno != EEXIST else { return }
            throw StartError(
                "cannot create \(folder): \(String(cString: strerror(errno))); create it for kmsd's user, with mode 0700",
                .cannotCreate)
        }
        let descriptor = open(place, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)
        defer { close(descriptor) }
        guard owner?.take(descriptor) ?? true else { throw StartError(cannot: "change the owner of \(folder)", errno) }
        try? FileCheck.sync(Path.parent(of: place))
    }

    /// The data directories that restores have moved aside.
    package var replaced: [DataDirectory] { neighbors("-before").filter { $0.successor != nil } }

    /// The directory that has replaced this one: `DIR` for `DIR-before` and `DIR-before-2`.
    var successor: DataDirectory? {
        let place = absolutePath
        guard let mark = place.ranges(of: "-before").last else { return nil }
        let rest = place[mark.upperBound...]
        guard rest.isEmpty || (rest.first == "-" && UInt(rest.dropFirst()) != nil) else { return nil }
        return DataDirectory(String(place[..<mark.lowerBound]))
    }

    /// The paths that begin with this one and a suffix. A restore works beside the target of a symbolic link.
    package func neighbors(_ suffix: String) -> [DataDirectory] {
        Set([absolutePath, DataDirectory(Path.target(of: absolutePath)).absolutePath]).sorted().flatMap { place in
            let parent = Path.parent(of: place)
            let paths = ((try? GivenFile.names(inFolder: parent)) ?? []).map {
                parent == "/" ? "/" + $0 : parent + "/" + $0
            }
            return paths.filter { [prefix = place + suffix] in $0.hasPrefix(prefix) }.sorted().map(DataDirectory.init)
        }
    }

    /// A saved copy of the master key must not be lost with kmsd's files, nor be copied with its backups.
    package func refuseOwnFolder(_ folder: String, for copy: String) throws(StartError) {
        guard let given = FileIdentity(of: folder) else { return }
        let own = [
            ("data directory", FileIdentity(of: path)),
            ("folder of kmsd's own key", FileIdentity(of: KeyFolder(of: self).path)),
            ("folder of the backups", try? backups.withTimeout { FileIdentity(of: backups.path) }),
        ]
        let hasBackups = (try? BackupFolder.files(in: folder))?.isEmpty == false
        guard let name = own.first(where: { $1 == given })?.0 ?? (hasBackups ? "folder of the backups" : nil) else {
            return
        }
        throw StartError(
            "\(copy) is in the \(name); keep your copy of the master key elsewhere, and specify that", .usage)
    }

    /// The master key must last as long as the data.
    package func requireLasting(keyFolder folder: String) throws(StartError) {
        guard let key = Mount(of: folder), let data = Mount(of: path) ?? Mount(of: Path.parent(of: path)),
            key.lifetime < data.lifetime
        else { return }
        throw StartError(
            "\(folder) would not last as long as the data, and every key would be lost with the master key; "
                + "mount a named volume or a disk there", .cannotCreate)
    }
}
