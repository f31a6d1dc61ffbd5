// SPDX-License-Identifier: Apache-2.0
internal import Glibc
internal import KMSModel
internal import KMSStore
internal import KMSSupport
internal import OpenSSLCrypto

/// The end of a backup: a marker, and the HMAC-SHA256 of all bytes before it. SQLite ignores what follows its pages.
enum BackupMAC {
    private static var marker: [UInt8] { Array("kmsd backup mac1".utf8) }
    private static var length: Int { 48 }

    static func append(to path: String, key: BackupKey) throws {
        let code = try code(of: path, key)
        let descriptor = open(path, O_WRONLY | O_APPEND | O_CLOEXEC)
        defer { if descriptor >= 0 { close(descriptor) } }
        guard descriptor >= 0, writeAll(marker + code, to: descriptor) else {
            throw StartError(cannot: "write \(path)", errno)
        }
    }

    /// Cuts the code off a copy of the backup, and returns it; nil if the file has none.
    static func remove(from path: String) throws(StartError) -> [UInt8]? {
        let descriptor = open(path, O_RDWR | O_CLOEXEC)
        guard descriptor >= 0 else { throw StartError(cannot: "open \(path)", errno) }
        defer { close(descriptor) }
        let start = lseek(descriptor, -length, SEEK_END)
        var end = [UInt8](repeating: 0, count: length)
        // Every page size is a multiple of 512, so a page's content is never taken for the marker.
        guard start % 512 == 0, read(descriptor, &end, length) == length, end.starts(with: marker) else { return nil }
        guard ftruncate(descriptor, start) == 0 else { throw StartError(cannot: "write \(path)", errno) }
        return Array(end.dropFirst(marker.count))
    }

    static func code(of path: String, _ key: BackupKey) throws -> [UInt8] {
        let mac = try MessageAuthentication(.hmac(.sha256), keyType: .hmac, key: key.secret, in: ProcessContext.get())
        try forEachPart(of: path, mac.update)
        return try mac.finish()
    }

    static func forEachPart(of path: String, _ body: (UnsafeRawBufferPointer) throws -> Void) throws {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw StartError(cannot: "read \(path)", errno) }
        defer { close(descriptor) }
        try forEachPart(from: descriptor, named: path, body)
    }

    static func forEachPart(from descriptor: Int32, named path: String, _ body: (UnsafeRawBufferPointer) throws -> Void)
        throws
    {
        var buffer = [UInt8](repeating: 0, count: 1 << 20)
        while case let count = read(descriptor, &buffer, buffer.count), count != 0 {
            guard count > 0 else { throw StartError(cannot: "read \(path)", errno) }
            try buffer[..<count].withUnsafeBytes(body)
        }
    }
}
