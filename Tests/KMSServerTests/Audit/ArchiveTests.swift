// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import GRDB
import KMSMaintenance
import KMSServer
import KMSStore
import Testing

@Suite("Archives of the audit log")
struct ArchiveTests {
    /// Adds records, and runs `kmsd archive-log`. Returns the number of records that it has moved.
    @discardableResult
    private static func archive(_ kms: TestKMS, olderThan days: Int? = nil) async throws -> Int64 {
        try kms.core.audit.note((0..<5).map { AuditEvent(system: "change \($0)") })
        try await kms.core.audit.settle()
        var archiving = LogArchiving(in: kms.directory, masterKey: MasterKeySource())
        archiving.days = days
        return try archiving.run(logger: TestKMS.logger).records
    }

    private static func findings(_ kms: TestKMS, allowingMissing: Bool = false) throws -> Int {
        var search = ArchiveSearch(kms.directory)
        search.allowsMissing = allowingMissing
        return try Verification.run(kms.directory, masterKey: MasterKeySource(), archives: search) { _ in }.findings
    }

    @Test("verify finds an archive that is missing, damaged or of another history, and a changed link")
    func verification() async throws {
        try await TestKMS.run { kms in
            #expect(try await Self.archive(kms, olderThan: 1) == 0)
            #expect(try await Self.archive(kms) == 11)
            let file = TestFile(try #require(try ArchiveFolder(of: kms.directory).archives().first).path)
            let content = try #require(file.content)
            #expect(try Self.findings(kms) == 0 && file.mode == 0o600)
            #expect(try await kms.findings(after: "UPDATE audit_link SET mac = zeroblob(32)").count == 1)
            try file.write(content.dropLast(20))
            #expect(try Self.findings(kms) > 0)
            try await TestKMS.run { other in
                try await Self.archive(other, olderThan: 1)
                try other.core.audit.note([AuditEvent(system: "another change")])
                try await Self.archive(other)
                try file.write(#require(TestFile(try ArchiveFolder(of: other.directory).archives()[0].path).content))
            }
            #expect(try Self.findings(kms) > 0)
            file.remove()
            #expect(try Self.findings(kms) == 1)
            #expect(try Self.findings(kms, allowingMissing: true) == 0)
        }
    }

    @Test("verify finds a changed record in an archive")
    func changedRecord() async throws {
        try await TestKMS.run { kms in
            try await kms.execute(
                "DROP TRIGGER audit_no_update; UPDATE audit SET record = replace(record, 'created', 'deleted')")
            try await Self.archive(kms)
            var found: [String] = []
            _ = try Verification.run(kms.directory, masterKey: MasterKeySource()) { found.append($0) }
            #expect(found.contains { $0.contains(".jsonl.gz: one was changed") }, "\(found)")
        }
    }

    @Test("an archive is deleted only beyond a limit, and its deletion is recorded")
    func retention() async throws {
        try await TestKMS.run { kms in
            try await Self.archive(kms)
            let folder = ArchiveFolder(of: kms.directory)
            let archiver = AuditArchiver(database: kms.core.pool, chain: kms.core.chain, folder: folder)
            func archives(keeping limits: AuditRetention) throws -> Int {
                _ = try archiver.keep(to: limits, pace: 0, isThorough: true, logger: TestKMS.logger)
                return try folder.archives().count
            }
            var limits = AuditRetention()
            #expect(try archives(keeping: limits) == 1)
            limits.archiveMegabytes = 1
            limits.archiveDays = 3
            let path = try folder.archives()[0].path
            try FileManager.default.setAttributes([.modificationDate: Date.now - 2 * 86_400], ofItemAtPath: path)
            #expect(try archives(keeping: limits) == 1)
            limits.archiveDays = 1
            #expect(try archives(keeping: limits.withoutDeletionByAge) == 1)
            #expect(try archives(keeping: limits) == 0)
            #expect(try await kms.records("was deleted, because of audit.archive_days") == 1)
            #expect(try Self.findings(kms) == 0)
        }
    }
}
