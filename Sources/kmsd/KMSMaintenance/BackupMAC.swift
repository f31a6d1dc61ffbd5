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
        guard let (code, start) = trailer(of: descriptor) else { return nil }
        guard ftruncate(descriptor, start) == 0 else { throw StartError(cannot: "write \(path)", errno) }
        return code
    }

    private static func trailer(of descriptor: Int32) -> (code: [UInt8], start: Int)? {
        let start = lseek(descriptor, -length, SEEK_END)
        var end = [UInt8](repeating: 0, count: length)
        // Every page size is a multiple of 512, so a page's content is never taken for the marker.
        guard start % 512 == 0, read(descriptor, &end, length) == length, end.starts(with: marker) else { return nil }
        return (Array(end.dropFirst(marker.count)), start)
    }

    /// Checks the code that `remove` has cut off.
    static func isValid(_ code: [UInt8], for path: String, key: BackupKey) throws -> Bool {
        try Secret(self.code(of: path, key)).equals(Secret(code))
    }

    /// Checks a whole backup as its disk has it, and not as it is cached.
    static func isValid(in path: String, key: BackupKey) throws -> Bool {
        let descriptor = open(path, O_RDONLY | O_CLOEXEC)
        guard descriptor >= 0 else { throw StartError(cannot: "read \(path)", errno) }
        defer { close(descriptor) }
        posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
        guard let (stored, start) = trailer(of: descriptor) else { return false }
        return try Secret(code(of: path, key, length: start)).equals(Secret(stored))
    }

    /// Copies an authentic backup. The target is replaced once the copy is whole, and on the disk.
    ///
    /// - Parameter change: gets the path of the unfinished copy.
    static func copy(
        _ source: String, to target: String, under key: BackupKey, change: (String) throws -> Void = { _ in }
    )
        throws
    {
        func failure() -> StartError { StartError(cannot: "write \(target)", errno, otherwise: .cannotCreate) }
        guard var new = AtomicFile(target) else { throw failure() }
        let descriptor = new.descriptor
        // A file system that knows no owners is as good a place as any.
        _ = FileOwner(of: Path.parent(of: target))?.take(descriptor)
        try forEachPart(of: source) { guard writeAll($0, to: descriptor) else { throw failure() } }
        guard try isValid(in: new.temporaryPath, key: key) else {
            throw StartError("\(source) or its copy is damaged; check both disks, and run kmsd backup", .data)
        }
        try change(new.temporaryPath)
        guard new.commit() else { throw failure() }
        try FileCheck.sync(Path.parent(of: target))
    }

    private static func code(of path: String, _ key: BackupKey, length: Int = .max) throws -> [UInt8] {
        let mac = try MessageAuthentication(.hmac(.sha256), keyType: .hmac, key: key.secret, in: ProcessContext.get())
        var rest = length
        try forEachPart(of: path) { part in
            try mac.update(UnsafeRawBufferPointer(rebasing: part.prefix(rest)))
            rest -= min(rest, part.count)
        }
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
