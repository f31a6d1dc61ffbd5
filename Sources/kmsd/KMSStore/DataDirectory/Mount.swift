// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

/// The mount that a path is on.
package struct Mount {
    /// What takes its files along.
    package enum Lifetime: Comparable { case boot, container, anonymousVolume, disk }

    /// A file that only kmsd's container image has.
    private static var imageMark: String { "/.kmsd-image" }

    private let isImageRoot: Bool
    private let fileSystem: Substring
    /// The folder of the file system that is mounted.
    private let root: Substring

    /// Nil if the path does not exist, or /proc is missing.
    package init?(of path: String) {
        guard let place = Path.resolved(path), let table = try? GivenFile(path: "/proc/self/mountinfo", limit: 1 << 26)
        else { return nil }
        self.init(of: place, in: String(decoding: table.bytes, as: UTF8.self), isInImage: Path.isTaken(Self.imageMark))
    }

    /// - Parameter table: in the format of proc_pid_mountinfo(5).
    package init?(of place: String, in table: String, isInImage: Bool = false) {
        var found: (length: Int, fields: [Substring])?
        for line in table.split(separator: "\n") {
            let fields = line.split(separator: " ")
            guard fields.count >= 9 else { continue }
            let point = fields[4] == "/" ? "" : String(fields[4]).replacing("\\040", with: " ")
            // A later mount hides an earlier one.
            if (place + "/").hasPrefix(point + "/"), point.count >= found?.length ?? 0 { found = (point.count, fields) }
        }
        guard let fields = found?.fields, let type = fields.drop(while: { $0 != "-" }).dropFirst().first else {
            return nil
        }
        (fileSystem, root) = (type, fields[3])
        isImageRoot = isInImage && fields[4] == "/"
    }

    package var lifetime: Lifetime {
        if ["tmpfs", "ramfs"].contains(fileSystem) { return .boot }
        // With the vfs, btrfs or zfs driver, a container's own files look like any disk's.
        let isLayer = ["overlay", "fuse.fuse-overlayfs"].contains(fileSystem) || isImageRoot
        if isLayer { return .container }
        // Docker and Podman name an anonymous volume by 64 hexadecimal digits.
        let volume = root.split(separator: "/").suffix(2)
        let isAnonymous =
            volume.last == "_data" && volume.first.map { $0.count == 64 && $0.allSatisfy(\.isHexDigit) } == true
        return isAnonymous || root.contains("/kubernetes.io~empty-dir/") ? .anonymousVolume : .disk
    }

    /// Whether a file would survive the loss of the disk that has another one.
    package static func file(_ file: String, survives other: String) -> Bool {
        Mount(of: file)?.lifetime == .disk && !DiskSpace.isShared(other, file)
    }
}
