// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import Glibc
import KMSMaintenance
import KMSServer
import KMSStore
import NIOCore
import Testing

@Suite("Forwarding of the audit log")
struct ForwardingTests {
    private struct Line: Decodable {
        let sequence: Int64?
        let notice: String?
        let first_sequence: Int64?
        let last_sequence: Int64?
        let message: String
    }

    private static func file(_ kms: TestKMS) -> TestFile { TestFile(kms.directory.path + "/forwarded.jsonl") }

    private static func lines(_ kms: TestKMS) throws -> [Line] {
        try (file(kms).content ?? Data()).split(separator: 10).map {
            try JSONDecoder().decode(Line.self, from: Data($0))
        }
    }

    /// Runs a forwarder until it has passed the records that exist now.
    @discardableResult
    private static func forward(_ kms: TestKMS, to destination: AuditDestination? = nil) async throws
        -> AuditForwarder.Status
    {
        let last: Int64 = try await add(1, kms)
        let forwarder = try AuditForwarder(
            to: destination ?? .file(file(kms).path), core: kms.core, logger: TestKMS.logger)
        for _ in 0..<6_000 where forwarder.status.position < last { try await Task.sleep(for: .milliseconds(10)) }
        await forwarder.stop()
        return forwarder.status
    }

    /// - Returns: the number of the last record.
    @discardableResult
    private static func add(_ count: Int, _ kms: TestKMS) async throws -> Int64 {
        try kms.core.audit.note((0..<count).map { AuditEvent(system: "change \($0)") })
        try await kms.core.audit.settle()
        return kms.core.audit.count
    }

    private static func archive(_ count: Int, _ kms: TestKMS) async throws {
        try await add(count, kms)
        _ = try LogArchiving(in: kms.directory, masterKey: MasterKeySource()).run(logger: TestKMS.logger)
    }

    @Test("each record arrives once, over restarts, and from the archives")
    func once() async throws {
        try await TestKMS.run { kms in
            _ = try await kms.administrator()
            try await Self.forward(kms)
            try await Self.archive(1_100, kms)
            try await Self.archive(5, kms)
            let status = try await Self.forward(kms)
            let lines = try Self.lines(kms)
            #expect(lines.compactMap(\.sequence) == Array(1...kms.core.audit.count) && status.lostRecords == 0)
            #expect(lines.compactMap(\.notice) == ["start", "start"] && Self.file(kms).mode == 0o640)
            #expect(lines.contains { $0.message.hasSuffix("logged in") })
            #expect(try Verification.run(kms.directory, masterKey: MasterKeySource()) { _ in }.findings == 0)
        }
    }

    @Test("records that are gone leave a gap line and an audit record", arguments: [false, true])
    func gap(isDamaged: Bool) async throws {
        try await TestKMS.run { kms in
            let forwarded: Int64 = try await Self.forward(kms).position
            try await Self.archive(5, kms)
            try await Self.archive(5, kms)
            let archives = try ArchiveFolder(of: kms.directory).archives()
            let lost = TestFile(archives[0].path)
            if isDamaged { try lost.write("damage".utf8) } else { lost.remove() }
            let status = try await Self.forward(kms)
            let lines = try Self.lines(kms)
            let gap = try #require(lines.first { $0.notice == "gap" })
            #expect(gap.first_sequence == forwarded + 1 && gap.last_sequence == archives[1].first - 1)
            #expect(gap.message.hasSuffix(isDamaged ? "is damaged" : "was deleted") && status.lostRecords == 5)
            #expect(lines.compactMap(\.sequence) == Array(1...forwarded) + Array(archives[1].first...status.position))
            #expect(lines.filter { $0.message == gap.message }.count == 2)
        }
    }

    @Test("a line that was cut short does not spoil the next one")
    func cutLine() async throws {
        try await TestKMS.run { kms in
            try Self.file(kms).write(#"{"message":"cut"}"#.utf8)
            try await Self.forward(kms)
            #expect(try Self.lines(kms).prefix(2).map(\.notice) == [nil, "start"])
        }
    }

    @Test("the file leaves the last tenth of the data's disk free, and loses nothing by that")
    func sharedDisk() async throws {
        try await TestKMS.run { kms in
            let disk = TestDisk(folders: [kms.directory.files])
            disk.set(free: 900_000_000, total: 10_000_000_000)
            await (try AuditForwarder(to: .file(Self.file(kms).path), core: kms.core, logger: TestKMS.logger)).stop()
            #expect(try Self.lines(kms).isEmpty)
            disk.set(free: 1_100_000_000, total: 10_000_000_000)
            try await Self.forward(kms)
            #expect(try Self.lines(kms).compactMap(\.sequence) == Array(1...kms.core.audit.count))
        }
    }

    @Test("lines that a pipe's reader has not read are forwarded again", arguments: [false, true])
    func unreadLines(isReplaced: Bool) async throws {
        try await TestKMS.run { kms in
            let path: String = kms.directory.path + "/pipe"
            var reader: CInt = -1
            defer { close(reader) }
            var received: [UInt8] = []
            func replacePipe() throws {
                if reader >= 0 { close(reader) }
                unlink(path)
                try #require(mkfifo(path, 0o600) == 0)
                reader = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC)
            }
            /// Reads single bytes, so that the later lines stay in the pipe.
            func receive(until isDone: () -> Bool) async throws {
                var byte: UInt8 = 0
                for _ in 0..<1_500 where !isDone() {
                    while !isDone(), read(reader, &byte, 1) == 1 { received.append(byte) }
                    try await Task.sleep(for: .milliseconds(10))
                }
            }
            func sequences() throws -> [Int64] {
                try received.split(separator: 10).compactMap {
                    try JSONDecoder().decode(Line.self, from: Data($0)).sequence
                }
            }
            let last: Int64 = try await Self.add(50, kms)
            try replacePipe()
            let forwarder = try AuditForwarder(to: .file(path), core: kms.core, logger: TestKMS.logger)
            try await receive { received.last == 10 }
            var request = pollfd(fd: reader, events: Int16(POLLIN), revents: 0)
            for _ in 0..<6_000 where poll(&request, 1, 0) == 0 { try await Task.sleep(for: .milliseconds(10)) }
            if isReplaced {
                try replacePipe()
                try await receive { forwarder.status.position >= last }
                await forwarder.stop()
                #expect(try sequences() == Array(1...last))
            } else {
                await forwarder.stop()
                #expect(forwarder.status.position == 0)
                try await Self.forward(kms)
                #expect(try Self.lines(kms).compactMap(\.sequence) == Array(1...kms.core.audit.count))
            }
        }
    }

    @Test("the journal gets one entry for each record, and a gap for one that is too long")
    func journal() async throws {
        try await TestKMS.run { kms in
            let path: String = kms.directory.path + "/socket"
            let journal: CInt = socket(AF_UNIX, CInt(SOCK_DGRAM.rawValue), 0)
            defer { close(journal) }
            try #require(
                try SocketAddress(unixDomainSocketPath: path).withSockAddr { bind(journal, $0, socklen_t($1)) } == 0)
            try kms.core.audit.note(
                ["a\nPRIORITY=0", String(repeating: "a", count: 300_000)].map { AuditEvent(system: $0) })
            try await Self.forward(kms, to: .journal(socket: path))
            var buffer = [UInt8](repeating: 0, count: 4_096)
            var lines: [Line] = []
            while case let count = recv(journal, &buffer, 4_096, CInt(MSG_DONTWAIT)), count > 0 {
                let fields = String(decoding: buffer[..<count], as: UTF8.self).split(separator: "\n")
                try #require(fields.dropLast() == ["SYSLOG_IDENTIFIER=kmsd-audit", "PRIORITY=6"])
                lines.append(
                    try JSONDecoder().decode(Line.self, from: Data(fields[2].utf8.dropFirst("MESSAGE=".count))))
            }
            #expect(lines.compactMap(\.notice) == ["start", "gap"] && lines.contains { $0.message == "a\nPRIORITY=0" })
        }
    }

    @Test("records name their actor and object in fields, and a partial log says so")
    func fields() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web", permissions: ["CREATE_SOBJECTS", "SIGN", "AUDIT"])
            let body: String = #"{"name":"a \"key","obj_type":"EC","elliptic_curve":"NistP256"}"#
            let kid = try #require(
                try await kms.ask(.post, "/crypto/v1/keys", body, as: app.authorization).json(Sobject.self).kid)
            _ = try await kms.ask(
                .post, "/crypto/v1/keys/\(kid)/sign", #"{"hash_alg":"SHA256","data":"AAAA"}"#, as: app.authorization)
            _ = try await kms.ask(.delete, "/crypto/v1/keys/\(kid)", as: app.authorization)
            _ = try await kms.ask(.delete, "/sys/v1/groups/\(app.group)", as: app.authorization)
            let whole = try await kms.ask(.get, "/sys/v1/logs", as: kms.administrator()).json(AuditResponse.self)
            let found: [String] = whole.hits.reversed().map(\.source).filter { $0.objectID != nil }.map {
                [$0.actorName, $0.objectType, $0.objectName].map { $0 ?? "-" }.joined(separator: " ")
            }
            let byAdministrator: [String] = ["Group web", "App web", "App web"].map { "admin@localhost " + $0 }
            #expect(
                Array(found.dropFirst()) == byAdministrator + Array(repeating: "web SecurityObject a \"key", count: 3)
                    + ["web Group -"])
            let partial = try await kms.ask(.get, "/sys/v1/logs", as: app.authorization).json(AuditResponse.self)
            #expect(whole.visibleGroups == nil && partial.visibleGroups == [app.group])
        }
    }
}
