internal import CStorage
internal import Glibc

/// Reads an archive, a line at a time.
package enum ArchiveReader {
    /// No record has as many bytes. What unpacks to more takes no more memory than this.
    private static var longestLine: Int { 16 << 20 }

    /// - Returns: false when there is no such file.
    /// - Throws: `StartError` for a file that cannot be read or is damaged; what the body throws.
    package static func read(_ path: String, _ body: (ArchiveLine) throws -> Void) throws -> Bool {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard descriptor >= 0 else {
            guard errno == ENOENT else { throw FileCheck.failure("read", path, errno) }
            return false
        }
        guard let stream = gzdopen(descriptor, "rb") else {
            close(descriptor)
            throw StartError("there is not enough memory to read \(path)", .software)
        }
        var isWhole = false
        do {
            isWhole = try lines(of: stream) { line in
                guard let line = ArchiveLine(line) else { throw damage(path) }
                try body(line)
            }
        } catch {
            gzclose_r(stream)
            throw error
        }
        // Also tells whether the end is missing.
        guard gzclose_r(stream) == Z_OK, isWhole else { throw damage(path) }
        return true
    }

    private static func damage(_ path: String) -> StartError {
        StartError("the archive \(path) is damaged; restore it from a copy", .data)
    }

    /// - Returns: whether all could be read, to the end of a line.
    private static func lines(of stream: gzFile, _ body: (ArraySlice<UInt8>) throws -> Void) throws -> Bool {
        var buffer = [UInt8](repeating: 0, count: 262_144)
        var rest: [UInt8] = []
        while true {
            let count = buffer.withUnsafeMutableBytes { gzread(stream, $0.baseAddress, UInt32($0.count)) }
            guard count > 0 else { return count == 0 && rest.isEmpty }
            var part = buffer[..<Int(count)]
            while let end = part.firstIndex(of: UInt8(ascii: "\n")) {
                if rest.isEmpty {
                    try body(part[..<end])
                } else {
                    rest += part[..<end]
                    try body(rest[...])
                    rest.removeAll(keepingCapacity: true)
                }
                part = part[(end + 1)...]
            }
            rest += part
            guard rest.count <= longestLine else { return false }
        }
    }

    /// Where an archive begins, from its first line.
    static func beginning(_ path: String) throws -> AuditLink.Mark? {
        struct Found: Error { var mark: AuditLink.Mark }
        do {
            _ = try read(path) { line in
                guard case .mark(let mark) = line else { throw damage(path) }
                throw Found(mark: mark)
            }
            return nil
        } catch let found as Found {
            return found.mark
        }
    }

    /// Where an archive ends.
    static func end(_ path: String) throws -> AuditLink.Mark? {
        var end: AuditLink.Mark?
        _ = try read(path) { line in if case .mark(let mark) = line { end = mark } }
        return end
    }
}
