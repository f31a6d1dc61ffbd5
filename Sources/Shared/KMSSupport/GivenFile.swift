internal import Glibc

/// A file that a user named, read whole and at once: configuration, certificate, key or secret. Nothing on disk is needed
/// afterwards.
///
/// What is no such file ends in a sentence and holds nobody up: a directory, a device, a pipe that nobody writes to.
package struct GivenFile: Sendable {
    package struct Failure: Error, Sendable {
        /// What is wrong, without the path: the system's words, or "is a directory".
        package var reason: String
        /// `errno`; 0: the file can be read, but is not of a kind or size that makes sense.
        package var code: CInt = 0

        /// This user may not read it.
        package var isPermission: Bool { code == EACCES || code == EPERM }

        init(_ reason: String) { self.reason = reason }

        init(_ code: CInt) {
            reason = strerror(code).map { String(cString: $0) } ?? "error \(code)"
            self.code = code
        }
    }

    /// What is done with pipes, such as `<(…)` of a shell, and terminals.
    package enum Pipes: Sendable {
        case refused
        /// They are read, but a writer that is silent for some seconds ends it: the host has other work.
        case brief
        /// They are read as long as somebody can still write.
        case patient
    }

    package var path: String
    package var bytes: [UInt8]
    /// Permissions; 0: it is no regular file.
    package var mode: UInt32
    /// The group that the permissions speak of.
    package var group: UInt32
    /// Whether its path gives the same content again.
    let canReopen: Bool

    /// Users other than owner and group may read it.
    package var isWorldReadable: Bool { FileExposure.isWorldReadable(mode: mode) }
    /// Users other than owner and group may change it.
    package var isWorldWritable: Bool { mode & 0o002 != 0 }

    /// - Parameter limit: the largest size in bytes that makes sense; a bigger file is the wrong one.
    package init(path: String, limit: Int = 1 << 20, pipes: Pipes = .refused) throws(Failure) {
        // Without O_NONBLOCK a pipe that nobody writes to would hold us up already here.
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK)
        guard descriptor >= 0 else {
            let code = errno
            var status = stat()
            let isSocket = code == ENXIO && stat(path, &status) == 0 && status.st_mode & S_IFMT == S_IFSOCK
            throw isSocket ? Failure("is a socket") : Failure(code)
        }
        defer { close(descriptor) }
        try self.init(path: path, descriptor, limit, pipes)
    }

    /// What comes on standard input, to its end.
    package static func standardInput(limit: Int) throws(Failure) -> GivenFile {
        try GivenFile(path: "standard input", STDIN_FILENO, limit, .patient, isStandardInput: true)
    }

    private init(path: String, _ descriptor: CInt, _ limit: Int, _ pipes: Pipes, isStandardInput: Bool = false)
        throws(Failure)
    {
        var status = stat()
        guard fstat(descriptor, &status) == 0 else { throw Failure(errno) }
        let kind = status.st_mode & S_IFMT
        let isRegular = kind == S_IFREG
        guard kind != S_IFDIR else { throw Failure("is a directory") }
        guard kind != S_IFBLK, isRegular || pipes != .refused else {
            throw Failure(kind == S_IFIFO ? "is a pipe, not a file" : "is a device, not a file")
        }
        guard !isRegular || status.st_size <= limit else { throw Failure("is larger than \(limit) bytes") }
        self.path = path
        canReopen = isRegular && !isStandardInput
        mode = isRegular ? UInt32(status.st_mode) & 0o7777 : 0
        group = UInt32(status.st_gid)
        var reader = DescriptorReader(descriptor, kind, isPatient: pipes == .patient)
        bytes = try reader.content(limit: limit, expected: isRegular ? Int(status.st_size) : min(limit, 1 << 16))
    }

    // MARK: Names

    /// Whether something is there, readable or not.
    package static func exists(_ path: String) -> Bool {
        var status = stat()
        return stat(path, &status) == 0 || (errno != ENOENT && errno != ENOTDIR)
    }

    /// What is in a folder, but for `.` and `..`; in no order.
    package static func names(inFolder path: String) throws(Failure) -> [String] {
        guard let folder = opendir(path) else { throw Failure(errno) }
        defer { closedir(folder) }
        var names: [String] = []
        while let entry = readdir(folder) {
            let name = withUnsafeBytes(of: &entry.pointee.d_name) { bytes in
                String(decoding: bytes.prefix { $0 != 0 }, as: UTF8.self)
            }
            if name != ".", name != ".." { names.append(name) }
        }
        return names
    }
}
