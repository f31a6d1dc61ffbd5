import Foundation
import Glibc
import KMSSupport
import Testing

/// What users name where a file belongs. Tests/Integration/module/badinput has the same with the real programs.
@Suite("A file that somebody named")
final class GivenFileTests {
    private let folder = NSTemporaryDirectory() + "given-file-" + UUID().uuidString

    init() throws { try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true) }

    deinit { try? FileManager.default.removeItem(atPath: folder) }

    private func reason(_ path: String, _ pipes: GivenFile.Pipes) -> String? {
        do throws(GivenFile.Failure) {
            _ = try GivenFile(path: path, pipes: pipes)
            return nil
        } catch {
            return error.reason
        }
    }

    @Test("What is no file is named", arguments: [GivenFile.Pipes.refused, .brief, .patient])
    func noFile(pipes: GivenFile.Pipes) throws {
        let large = folder + "/large"
        #expect(FileManager.default.createFile(atPath: large, contents: nil) && truncate(large, 1 << 30) == 0)
        #expect(reason(large, pipes) == "is larger than 1048576 bytes")
        #expect(reason(folder, pipes) == "is a directory")
        #expect(reason("/dev/zero", pipes) == "is a device, not a file")
        #expect(reason(folder + "/missing", pipes) == "No such file or directory")
        let pipe = folder + "/pipe"
        #expect(mkfifo(pipe, 0o600) == 0)
        #expect(
            reason(pipe, pipes) == (pipes == .refused ? "is a pipe, not a file" : "is a pipe with no writer"))
    }

    @Test("A pipe is read to its end, in however many parts it comes, and also when its writer comes later")
    func pipe() throws {
        let path = folder + "/pipe"
        #expect(mkfifo(path, 0o600) == 0)
        let writer = Process()
        writer.executableURL = URL(fileURLWithPath: "/bin/sh")
        writer.arguments = ["-c", "{ printf one; sleep 0.1; printf two; } > \"$0\"", path]
        try writer.run()
        let file = try GivenFile(path: path, pipes: .patient)
        #expect(String(decoding: file.bytes, as: UTF8.self) == "onetwo" && !file.isWorldReadable)
        writer.waitUntilExit()
    }
}

@Suite("Text that somebody wrote")
struct GivenTextTests {
    private let text = "first = 1\nsecond = \"für uns €\"\n"

    @Test(
        "is the same in every encoding that can be told from others",
        arguments: [
            (String.Encoding.utf8, [UInt8]()), (.utf8, [0xEF, 0xBB, 0xBF]), (.utf16LittleEndian, [0xFF, 0xFE]),
            (.utf16BigEndian, [0xFE, 0xFF]), (.utf16LittleEndian, []),
        ], ["\n", "\r", "\r\n"])
    func encodings(form: (encoding: String.Encoding, mark: [UInt8]), end: String) throws {
        let written = text.replacingOccurrences(of: "\n", with: end)
        let bytes = try #require(written.data(using: form.encoding))
        let read = String(decoding: try GivenText.utf8(form.mark + bytes), as: UTF8.self)
        #expect(read == (end == "\r" ? text : written))
    }

    @Test("is named with its line when it is in another one")
    func others() throws {
        let windows = try #require(text.data(using: .windowsCP1252))
        for (bytes, line, remedy) in [
            (Array(windows), 2, "save the file as UTF-8"), (Array("a\n\nb\u{0}".utf8), 3, "is this a text file?"),
        ] {
            do throws(GivenText.Failure) {
                _ = try GivenText.utf8(bytes)
                Issue.record("accepted")
            } catch {
                #expect(error.line == line && error.remedy == remedy)
            }
        }
    }
}
