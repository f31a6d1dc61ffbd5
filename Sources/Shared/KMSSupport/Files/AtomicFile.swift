package import Glibc

/// Creates or replaces a file in one step, so a reader sees the old content or all of the new.
///
/// The content goes to a temporary file in the same directory, which is removed unless `commit` succeeds. After nil or
/// false, errno has the cause.
package struct AtomicFile: ~Copyable {
    private let path: String
    package let temporaryPath: String
    package let descriptor: CInt
    private var isRenamed = false

    /// The temporary file has a unique name and mode 0600.
    package init?(_ path: String) {
        var made = TemporaryPath.makeFile(path + ".unfinished-")
        if made == nil, errno == ENAMETOOLONG { made = TemporaryPath.makeFile(path + ".") }
        guard let made else { return nil }
        self.path = path
        (temporaryPath, descriptor) = made
    }

    /// For a directory of ours with one writer for each path. A fixed name replaces what a killed process left.
    package init?(_ path: String, temporarySuffix: String, mode: mode_t) {
        self.init(path, temporaryPath: path + temporarySuffix, mode: mode)
    }

    package init?(_ path: String, temporaryPath: String, mode: mode_t) {
        unlink(temporaryPath)
        let made = open(temporaryPath, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
        guard made >= 0 else { return nil }
        self.path = path
        self.temporaryPath = temporaryPath
        descriptor = made
    }

    deinit {
        let cause = errno
        close(descriptor)
        if !isRenamed { unlink(temporaryPath) }
        errno = cause
    }

    /// Gives the file its name. To make the name survive a power cut, the caller then flushes the directory.
    ///
    /// - Parameter overwrites: if false, an existing file gives EEXIST.
    package mutating func commit(flushes: Bool = true, overwrites: Bool = true) -> Bool {
        guard !flushes || fsync(descriptor) == 0 else { return false }
        if !overwrites {
            if link(temporaryPath, path) == 0 { return true }
            // FAT and some network file systems have no hard links.
            guard errno == EPERM || errno == EOPNOTSUPP || errno == ENOSYS else { return false }
            guard !Path.isTaken(path) else {
                errno = EEXIST
                return false
            }
        }
        isRenamed = rename(temporaryPath, path) == 0
        return isRenamed
    }
}

/// Writes all bytes, also after signals and short writes. After false, errno has the cause.
@discardableResult
package func writeAll(_ bytes: UnsafeRawBufferPointer, to descriptor: CInt) -> Bool {
    var rest = bytes
    while !rest.isEmpty {
        let count = write(descriptor, rest.baseAddress, rest.count)
        if count < 0, errno == EINTR { continue }
        guard count > 0 else { return false }
        rest = UnsafeRawBufferPointer(rebasing: rest.dropFirst(count))
    }
    return true
}

@discardableResult
package func writeAll(_ bytes: some Sequence<UInt8>, to descriptor: CInt) -> Bool {
    Array(bytes).withUnsafeBytes { writeAll($0, to: descriptor) }
}
