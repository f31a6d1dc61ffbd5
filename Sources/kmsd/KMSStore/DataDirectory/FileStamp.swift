// SPDX-License-Identifier: Apache-2.0
internal import Glibc

/// What changes whenever a file is written or replaced.
package struct FileStamp: Equatable, Sendable {
    package let size: Int
    private let inode: UInt64
    private let changed: [Int]

    /// Follows symbolic links. Returns nil if there is no such file.
    package init?(of path: String) {
        var status = stat()
        guard stat(path, &status) == 0 else { return nil }
        size = Int(status.st_size)
        inode = UInt64(status.st_ino)
        changed = [status.st_ctim.tv_sec, status.st_ctim.tv_nsec]
    }
}
