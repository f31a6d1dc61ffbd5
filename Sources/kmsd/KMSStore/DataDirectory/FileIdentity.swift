internal import Glibc

/// Device and inode of a file: equal for all its names, and different for a copy.
package struct FileIdentity: Codable, Equatable, Sendable {
    private let device: UInt64
    private let inode: UInt64

    /// Follows symbolic links. Returns nil if there is no such file.
    package init?(of path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        (device, inode) = (UInt64(status.st_dev), UInt64(status.st_ino))
    }
}
