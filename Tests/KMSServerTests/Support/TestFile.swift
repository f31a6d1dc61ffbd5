// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import Glibc
import KMSStore
import KMSSupport

/// A file or folder, as a test reads and changes it.
struct TestFile: Sendable {
    let path: String

    init(_ path: String) { self.path = path }

    /// A new folder, which the caller removes.
    static func temporaryFolder() throws -> TestFile {
        let path = FileManager.default.temporaryDirectory.path + "/kmsd-test-" + newID()
        try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: false)
        return TestFile(path)
    }

    subscript(name: String) -> TestFile { TestFile(path + "/" + name) }

    var name: String { String(path.split(separator: "/").last ?? "") }
    var content: Data? { try? Data(contentsOf: URL(filePath: path)) }
    var names: [String] { ((try? FileManager.default.contentsOfDirectory(atPath: path)) ?? []).sorted() }

    var mode: mode_t? {
        var status = stat()
        return stat(path, &status) == 0 ? status.st_mode & 0o777 : nil
    }

    @discardableResult
    func write(_ content: some Sequence<UInt8>, mode: mode_t = 0o600) throws -> TestFile {
        try Data(content).write(to: URL(filePath: path))
        setMode(mode)
        return self
    }

    func holds(_ bytes: some Sequence<UInt8>) throws -> Bool {
        // SQLite searches much faster than unoptimized Swift.
        try DatabaseQueue().read { db in
            try Bool.fetchOne(db, sql: "SELECT instr(?, ?) > 0", arguments: [content, Data(bytes)]) ?? false
        }
    }

    func setMode(_ mode: mode_t) { chmod(path, mode) }
    func remove() { try? FileManager.default.removeItem(atPath: path) }
}

extension DataDirectory {
    var files: TestFile { TestFile(path) }
    var keyFile: TestFile { TestFile(KeyFolder(of: self).defaultFile) }

    /// With the folders of its key, its backups and its earlier data.
    func remove() {
        let parent = TestFile(Path.parent(of: path))
        for name in parent.names where parent[name].path.hasPrefix(path) { parent[name].remove() }
    }

    /// The files in its own folders, without links, that have a master key in the clear.
    func filesWithKey(_ text: Data) throws -> [String] {
        try [path, KeyFolder(of: self).path, backups.path].map(TestFile.init).flatMap { folder in
            folder.names.map { folder[$0] }
        }
        .filter { try Path.link(at: $0.path) == nil && $0.holds(text.prefix(64)) }.map(\.path)
    }

    /// Lets another command lock the directory. A lock lasts as long as its process, which is that of all tests.
    func unlock() { files["kmsd.lock"].remove() }
}
