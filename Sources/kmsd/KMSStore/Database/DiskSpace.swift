internal import Glibc

/// What the file system that a path is on has, in bytes.
package struct DiskSpace {
    /// For everybody, without what is kept for root.
    package let free: Int
    package let total: Int
    let isReadOnly: Bool

    /// nil when the file system does not say.
    package init?(of path: String) {
        var status = statvfs()
        guard statvfs(path, &status) == 0 else { return nil }
        free = DiskSpace.bytes(status.f_bavail, status.f_frsize)
        total = DiskSpace.bytes(status.f_blocks, status.f_frsize)
        isReadOnly = status.f_flag & UInt(ST_RDONLY) != 0
    }

    /// Whether two paths are on one disk. Its subvolumes and overlays have different device numbers, but the same free space.
    package static func isShared(_ path: String, _ other: String) -> Bool {
        guard let one = DiskSpace(of: path), let two = DiskSpace(of: other) else { return false }
        return FileCheck.device(path) == FileCheck.device(other) || abs(one.free - two.free) < 1 << 18
    }

    /// Some file systems of networks claim to have no end.
    private static func bytes(_ blocks: UInt, _ size: UInt) -> Int {
        let (product, isTooMuch) = blocks.multipliedReportingOverflow(by: size)
        return isTooMuch ? 1 << 60 : Int(min(product, 1 << 60))
    }
}
