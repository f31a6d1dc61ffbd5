import Foundation
import KMSSupport
import Testing

/// Log files and counters, in a folder of each test's own.
@Suite struct LogTests {
    private let folder: String

    init() throws {
        folder = NSTemporaryDirectory() + "kms-pkcs11-log-" + UUID().uuidString
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: true)
    }

    private func lines(_ name: String) -> [String] {
        let text = (try? String(contentsOfFile: "\(folder)/\(name)", encoding: .utf8)) ?? ""
        return text.split(separator: "\n").map(String.init)
    }

    @Test func aMovedOrRemovedFileIsOpenedAnew() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let file = LogFile(LogSettings.File(path: folder + "/log"))
        #expect(file.problem() == nil)
        #expect(file.write(.error, Array("one".utf8)))
        try FileManager.default.moveItem(atPath: folder + "/log", toPath: folder + "/log.1")
        #expect(file.write(.warning, Array("two".utf8)))
        try FileManager.default.removeItem(atPath: folder + "/log")
        #expect(file.write(.info, Array("three".utf8)))
        #expect(lines("log.1").count == 1 && lines("log.1")[0].hasSuffix("] error: one"))
        #expect(lines("log").count == 1 && lines("log")[0].hasSuffix("] info: three"))
        #expect(lines("log")[0].contains("Z kms-pkcs11[\(ProcessInfo.processInfo.processIdentifier)] "))
    }

    @Test func otherUsersCannotReadTheFile() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        #expect(LogFile(LogSettings.File(path: folder + "/log")).problem() == nil)
        #expect(try GivenFile(path: folder + "/log").mode & ~0o640 == 0)
    }

    @Test func aFullFileIsRotatedAndOldOnesEnd() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        var settings = LogSettings.File(path: folder + "/log")
        settings.rotationBytes = 1
        settings.keptFiles = 2
        let first = LogFile(settings)
        // Another process of the host: it must follow.
        let second = LogFile(settings)
        for number in 1...5 { #expect((number % 2 == 0 ? second : first).write(.error, Array("\(number)".utf8))) }
        #expect(lines("log").isEmpty && lines("log.1").last?.hasSuffix(" 5") == true)
        #expect(lines("log.2").last?.hasSuffix(" 4") == true && lines("log.3").isEmpty)
    }

    @Test func aFileThatCannotBeOpenedIsAProblem() {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let file = LogFile(LogSettings.File(path: folder + "/none/log"))
        #expect(file.problem() == "No such file or directory")
        #expect(!file.write(.error, []))
    }

    private var countersName: String { "kms-pkcs11-\(ProcessInfo.processInfo.processIdentifier).prom" }

    /// The value of the first series that begins with `name` and contains `label`.
    private func counter(_ name: String, _ label: String = "slot") -> Substring? {
        lines(countersName).first { $0.hasPrefix("kms_pkcs11_" + name) && $0.contains(label) }?.split(separator: " ")
            .last
    }

    private func makeDump(_ counters: Counters...) -> CountersDump {
        CountersDump(
            directory: folder, seconds: 60,
            slots: counters.enumerated().map { .init(number: $0.offset + 1, label: "a \"b\" \\", counters: $0.element) }
        )
    }

    @Test func countersAreAlwaysCurrent() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let (counters, other) = (Counters(), Counters())
        let dump = makeDump(counters, other)
        dump.update(now: 100)
        #expect(counter("retries") == "0")
        counters.count(.retries, 9)
        counters.record(since: 0, now: 1_500_000)
        dump.update(now: 100)
        let labels = "slot=\"1\",label=\"a \\\"b\\\" \\\\\",pid=\"\(ProcessInfo.processInfo.processIdentifier)\""
        #expect(counter("retries_total{\(labels)} ") == "9")
        #expect(counter("request_seconds_bucket{\(labels),le=\"0.0025\"} ") == "1")
        #expect(counter("request_seconds_bucket{\(labels),le=\"0.001\"} ") == "0")
        #expect(counter("request_seconds_sum") == "0.001500000")
        #expect(counter("request_seconds_count") == "1")
        counters.count(.retries)
        other.record(since: 0, now: .max)
        dump.update(now: 100)
        #expect(counter("retries") == "10")
        #expect(counter("request_seconds_sum", "slot=\"2\"") == "18446744073.709551615")
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder) == [countersName])
    }

    @Test func concurrentUpdatesLoseNoCount() {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let counters = Counters()
        let dump = makeDump(counters)
        DispatchQueue.concurrentPerform(iterations: 10_000) { _ in
            counters.count(.retries)
            dump.update()
        }
        #expect(counter("retries") == "10000")
    }

    @Test func aMissingCountersDirectoryIsRetriedAfterTheInterval() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        let counters = Counters()
        let dump = makeDump(counters)
        dump.update(now: 100)
        try FileManager.default.removeItem(atPath: folder)
        counters.count(.retries)
        dump.update(now: 100)
        try FileManager.default.createDirectory(atPath: folder, withIntermediateDirectories: false)
        counters.count(.retries)
        dump.update(now: 59_000_000_000)
        #expect(try FileManager.default.contentsOfDirectory(atPath: folder).isEmpty)
        dump.update(now: 61_000_000_000)
        #expect(counter("retries") == "2")
    }

    @Test func onlyOldFilesOfEndedProcessesAreRemoved() throws {
        defer { try? FileManager.default.removeItem(atPath: folder) }
        // Beyond the largest process id.
        let old = "kms-pkcs11-2000000001.prom"
        for name in [old, "kms-pkcs11-2000000002.prom", "kms-pkcs11-1.prom", "other-2000000001.prom"] {
            try Data().write(to: URL(fileURLWithPath: "\(folder)/\(name)"))
            let date = Date(timeIntervalSinceNow: name.contains("2.prom") ? -60 : -7_200)
            try FileManager.default.setAttributes([.modificationDate: date], ofItemAtPath: "\(folder)/\(name)")
        }
        CountersDump(directory: folder, seconds: 1, slots: []).update()
        let left = try FileManager.default.contentsOfDirectory(atPath: folder)
        #expect(!left.contains(old) && left.count == 4)
    }
}
