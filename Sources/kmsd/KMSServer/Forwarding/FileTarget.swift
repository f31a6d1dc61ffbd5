// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import KMSStore

/// Appends lines to a file or a pipe. It reopens a path that was rotated.
final class FileTarget: AuditTarget {
    let maxLine: Int = .max
    private(set) var openCount: Int = 0

    private let path: String
    private let dataDirectory: String
    private var descriptor: CInt = -1
    private var opened: stat = stat()
    /// The bytes of the current line that the file already has.
    private var written: Int = 0

    private var isRegular: Bool { opened.st_mode & S_IFMT == S_IFREG }

    init(path: String, dataDirectory: String) { (self.path, self.dataDirectory) = (path, dataDirectory) }

    deinit { if descriptor >= 0 { close(descriptor) } }

    func prepare() throws(TargetFailure) {
        var current = stat()
        if descriptor < 0 || stat(path, &current) != 0
            || (current.st_dev, current.st_ino) != (opened.st_dev, opened.st_ino)
        {
            try reopen()
        }
        try leaveSpaceForData()
    }

    func write(_ line: [UInt8]) throws(TargetFailure) {
        let bytes: [UInt8] = line + [UInt8(ascii: "\n")]
        while written < bytes.count {
            let count: Int = bytes[written...].withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            if count > 0 {
                written += count
                continue
            }
            let code: CInt = count == 0 ? EIO : errno
            var request = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
            if code == EINTR || code == EAGAIN && poll(&request, 1, 1_000) > 0 { continue }
            throw TargetFailure(cannot: "write \(path)", code)
        }
        written = 0
    }

    func flush() throws(TargetFailure) {
        if opened.st_mode & S_IFMT == S_IFIFO { return try waitForReader() }
        guard !isRegular || fdatasync(descriptor) == 0 else { throw TargetFailure(cannot: "flush \(path)", errno) }
    }

    /// A pipe loses its content when all have closed it. `poll` cannot wait for it to be empty.
    private func waitForReader() throws(TargetFailure) {
        for step in 0...13 {
            var unread: CInt = 0
            guard ioctl(descriptor, UInt(FIONREAD), &unread) == 0 else {
                throw TargetFailure(cannot: "flush \(path)", errno)
            }
            if unread == 0 { return }
            if step < 13 { usleep(100 << step) }
        }
        throw TargetFailure(cannot: "write \(path)", EAGAIN)
    }

    private func reopen() throws(TargetFailure) {
        if descriptor >= 0 { close(descriptor) }
        written = 0
        openCount += 1
        let flags: CInt = O_WRONLY | O_APPEND | O_CLOEXEC | O_NOCTTY | O_NONBLOCK
        descriptor = open(path, flags | O_CREAT | O_EXCL, 0o640)
        // The unit's umask would keep a collector in kmsd's group out.
        if descriptor >= 0 { fchmod(descriptor, 0o640) } else if errno == EEXIST { descriptor = open(path, flags) }
        guard descriptor >= 0, fstat(descriptor, &opened) == 0 else {
            throw TargetFailure(cannot: "open \(path)", errno)
        }
        guard endsInsideLine else { return }
        guard Glibc.write(descriptor, "\n", 1) == 1 else {
            let failure = TargetFailure(cannot: "write \(path)", errno)
            // The next attempt starts over.
            opened = stat()
            throw failure
        }
    }

    /// Whether a crash or a full disk has cut the last line short. An unreadable file may be such a file.
    private var endsInsideLine: Bool {
        guard isRegular, opened.st_size > 0 else { return false }
        let reader: CInt = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard reader >= 0 else { return true }
        defer { close(reader) }
        var last: UInt8 = 0
        return pread(reader, &last, 1, opened.st_size - 1) == 1 && last != UInt8(ascii: "\n")
    }

    /// kmsd cannot sign on a full disk, so this file must not be what fills it.
    private func leaveSpaceForData() throws(TargetFailure) {
        guard isRegular, let space = DiskSpace(of: dataDirectory), space.free < min(space.total / 10, 2_000_000_000),
            DiskSpace.isShared(path, dataDirectory)
        else { return }
        throw TargetFailure("\(path) is on the disk of kmsd's data, which is nearly full; free up disk space")
    }
}
