// SPDX-License-Identifier: Apache-2.0
import Glibc
import KMSSupport

/// The disk space that kmsd sees in some temporary folders. A real disk of a chosen size would need a mount.
struct TestDisk {
    fileprivate static let sizes = Locked<[Substring: (free: Int, total: Int)]>([:])

    let folders: [TestFile]

    /// Both numbers are in bytes. On a disk of the default size, backups must leave 24 MB free.
    func set(free: Int, total: Int = 60_000_000) {
        for name in folders.compactMap({ $0.path.split(separator: "/").last }) {
            Self.sizes.withLock { $0[name] = (free, total) }
        }
    }
}

/// Keeps every listing of a folder waiting, as a lost network disk would, until `end` is called.
struct HungFolder {
    fileprivate static let paths = Locked<Set<String>>([])

    private let path: String

    init(_ path: String) {
        self.path = path
        Self.paths.withLock { _ = $0.insert(path) }
    }

    func end() { Self.paths.withLock { _ = $0.remove(path) } }
}

@_cdecl("opendir")
func testOpenFolder(_ path: UnsafePointer<CChar>) -> OpaquePointer? {
    let name = String(cString: path)
    while HungFolder.paths.withLock({ $0.contains(name) }) { usleep(10_000) }
    let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NONBLOCK)
    return descriptor < 0 ? nil : fdopendir(descriptor)
}

/// Replaces glibc's function in the test program. All other folders get the real answer.
@_cdecl("statvfs")
func testDiskStatus(_ path: UnsafePointer<CChar>, _ status: UnsafeMutablePointer<statvfs>) -> Int32 {
    // O_PATH, which Swift does not import.
    let descriptor = open(path, 0o10_000_000 | O_CLOEXEC)
    guard descriptor >= 0 else { return -1 }
    defer { close(descriptor) }
    guard fstatvfs(descriptor, status) == 0 else { return -1 }
    let names = String(cString: path).split(separator: "/")
    guard let size = TestDisk.sizes.withLock({ sizes in names.compactMap { sizes[$0] }.first }) else { return 0 }
    status.pointee.f_frsize = 1
    status.pointee.f_bavail = UInt(size.free)
    status.pointee.f_blocks = UInt(size.total)
    return 0
}
