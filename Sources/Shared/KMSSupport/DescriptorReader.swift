internal import Glibc

/// Reads an open file to its end, and waits for those who write to it only as long as that makes sense.
struct DescriptorReader {
    private let descriptor: CInt
    private let kind: mode_t
    private let isPatient: Bool
    /// Somebody has opened the pipe for writing, now or before. So it is with standard input.
    private var hasWriter: Bool

    /// How long a pipe may have no writer, in milliseconds: a script may start its writer after its reader.
    private static var patience: CInt { 5_000 }

    /// - Parameters:
    ///   - kind: what `fstat` says, `S_IFIFO` and the like.
    ///   - isPatient: to wait for a silent writer as long as it can still write.
    init(_ descriptor: CInt, _ kind: mode_t, isPatient: Bool) {
        self.descriptor = descriptor
        self.kind = kind
        self.isPatient = isPatient
        hasWriter = descriptor == STDIN_FILENO
    }

    /// - Parameter expected: room for so many bytes from the start: an array that grows leaves copies that nobody wipes.
    mutating func content(limit: Int, expected: Int) throws(GivenFile.Failure) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(expected)
        var chunk = [UInt8](repeating: 0, count: 1 << 14)
        defer { chunk.withUnsafeMutableBytes { Secret.wipe($0) } }
        while true {
            let count = try next(&chunk)
            guard count > 0 else { return bytes }
            bytes.append(contentsOf: chunk[..<count])
            guard bytes.count <= limit else {
                bytes.withUnsafeMutableBytes { Secret.wipe($0) }
                throw isDevice ? DescriptorReader.device : GivenFile.Failure("is larger than \(limit) bytes")
            }
        }
    }

    /// 0: it is the end.
    private mutating func next(_ chunk: inout [UInt8]) throws(GivenFile.Failure) -> Int {
        var isLastTry = false
        while true {
            let count = chunk.withUnsafeMutableBytes { read(descriptor, $0.baseAddress, $0.count) }
            if count > 0 {
                hasWriter = true
                return count
            }
            if count == 0 {
                // A pipe without a writer is at its end, or nobody has opened it for writing yet.
                guard kind == S_IFIFO, !hasWriter else { return 0 }
                guard !isLastTry else { throw DescriptorReader.silence }
                hasWriter = wait(DescriptorReader.patience)
                isLastTry = !hasWriter
                continue
            }
            switch errno {
            case EINTR: continue
            case EAGAIN:
                // Of files only those that the kernel makes up, such as /proc/kmsg, have no end.
                guard !isDevice, kind != S_IFREG else { throw DescriptorReader.device }
                hasWriter = true
                guard wait(isPatient ? -1 : DescriptorReader.patience) else { throw DescriptorReader.silence }
            default: throw GivenFile.Failure(errno)
            }
        }
    }

    /// - Returns: false when nothing came in this time, not even an end.
    private func wait(_ milliseconds: CInt) -> Bool {
        var state = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        return poll(&state, 1, milliseconds) != 0
    }

    /// A terminal is a pipe from somebody who types.
    private var isDevice: Bool { kind == S_IFCHR && isatty(descriptor) != 1 }

    private static var device: GivenFile.Failure { GivenFile.Failure("is a device, not a file") }
    private static var silence: GivenFile.Failure { GivenFile.Failure("is a pipe with no writer") }
}
