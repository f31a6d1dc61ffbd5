import Foundation
import KMSSupport
import Testing

final class AtomicFileTests {
    private let folder: String
    private var path: String { folder + "/file" }
    private var names: [String] { get throws { try FileManager.default.contentsOfDirectory(atPath: folder).sorted() } }
    private var content: String { get throws { try String(contentsOfFile: path, encoding: .utf8) } }

    init() throws {
        folder = try #require(TemporaryPath.makeFolder(NSTemporaryDirectory() + "/atomic-"))
        try "old".write(toFile: path, atomically: false, encoding: .utf8)
    }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func replace(commits: Bool = true, overwrites: Bool = true) -> Bool {
        guard var file = AtomicFile(path), writeAll("new".utf8, to: file.descriptor) else { return false }
        #expect((try? content) != "new")
        return commits && file.commit(overwrites: overwrites)
    }

    @Test("only a commit changes the file, and nothing else stays", arguments: [true, false])
    func commit(commits: Bool) throws {
        #expect(replace(commits: commits) == commits)
        #expect(try content == (commits ? "new" : "old"))
        #expect(try names == ["file"])
    }

    @Test func withoutOverwriting() throws {
        let (isReplaced, cause) = (replace(overwrites: false), errno)
        #expect(!isReplaced && cause == EEXIST)
        #expect(try content == "old")
        unlink(path)
        #expect(replace(overwrites: false))
        #expect(try content == "new" && names == ["file"])
    }

    @Test("a link under the fixed temporary name is removed, not followed")
    func leftover() throws {
        symlink(path, path + ".new")
        if let file = AtomicFile(path, temporarySuffix: ".new", mode: 0o600) {
            writeAll("new".utf8, to: file.descriptor)
        }
        #expect(try content == "old" && names == ["file"])
    }

    @Test func longName() throws {
        let name = String(repeating: "n", count: 248)
        if var file = AtomicFile(folder + "/" + name) { _ = file.commit() }
        #expect(try names == ["file", name])
    }

    @Test func danglingLinks() {
        symlink("second", folder + "/first")
        symlink(folder + "/missing", folder + "/second")
        #expect(Path.target(of: folder + "/first") == folder + "/missing")
        #expect(Path.resolved(folder + "/first") == nil && Path.isTaken(folder + "/first"))
    }
}
