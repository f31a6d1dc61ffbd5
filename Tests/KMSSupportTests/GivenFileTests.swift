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

extension GivenFile {
    static func saved(_ bytes: some Sequence<UInt8>, _ read: (inout GivenFile) throws -> Void) throws {
        let path = NSTemporaryDirectory() + "given-text-" + UUID().uuidString
        try Data(bytes).write(to: URL(filePath: path))
        defer { unlink(path) }
        var file = try GivenFile(path: path)
        try read(&file)
    }
}

@Suite("Text that somebody wrote")
struct GivenTextTests {
    private let text = "first = 1\nsecond = \"für uns € \u{1F511}\"\n"

    @Test(
        "is the same however Notepad and PowerShell save it",
        arguments: [
            (String.Encoding.utf8, [UInt8]()), (.utf8, [0xEF, 0xBB, 0xBF]), (.utf16LittleEndian, [0xFF, 0xFE]),
            (.utf16BigEndian, [0xFE, 0xFF]),
        ], ["\n", "\r", "\r\n"])
    func encodings(form: (encoding: String.Encoding, mark: [UInt8]), end: String) throws {
        let written = text.replacingOccurrences(of: "\n", with: end)
        try GivenFile.saved(form.mark + #require(written.data(using: form.encoding))) {
            let read = try $0.text()
            #expect(read == Secret(end == "\r" ? text : written))
        }
    }

    @Test(arguments: [(String.Encoding.windowsCP1252, "WINDOWS-1252"), (.utf16LittleEndian, "UTF-16")])
    func anotherEncodingGetsTheCommandThatConvertsIt(encoding: String.Encoding, name: String) throws {
        try GivenFile.saved(#require("password".data(using: encoding)) + #require("ü".data(using: encoding))) { file in
            let failure = #expect(throws: GivenFile.Failure.self) { try file.text() }
            #expect(failure?.reason.contains("iconv -f \(name) -t UTF-8") == true)
            #expect(SecretText.problem(file.takeContent())?.reason == failure?.reason)
        }
    }

    @Test func aPipeLosesItsMarkToo() throws {
        let pipe = Pipe()
        try pipe.fileHandleForWriting.write(contentsOf: [0xEF, 0xBB, 0xBF] + Array("word".utf8))
        let path = "/dev/fd/\(pipe.fileHandleForReading.fileDescriptor)"
        try pipe.fileHandleForWriting.close()
        #expect(try GivenFile(path: path, pipes: .brief).text() == Secret("word"))
    }
}
