import KMSModel
import KMSStore
import Testing

@Suite("Retention of the audit log")
struct RetentionTests {
    /// The last record that has to leave the database so many days from now.
    private static func last(_ kms: TestKMS, keepDays: Int? = nil, megabytes: Int? = nil, in days: Int64) async throws
        -> Int64?
    {
        var retention = AuditRetention()
        retention.keepDays = keepDays
        retention.databaseMegabytes = megabytes
        let now = Timestamp(seconds: Timestamp.now.seconds + days * 86_400)
        return try await kms.core.pool.read { [retention] db in
            try retention.last(after: AuditLink(), at: now, in: db)
        }
    }

    @Test("records leave the database once a day, and only by a setting")
    func days() async throws {
        try await TestKMS.run { kms in
            for number in 2...5 { try await kms.core.audit.record(AuditEvent(system: "number \(number)")) }
            try await kms.core.audit.settle()
            #expect(try await RetentionTests.last(kms, in: 36_500) == nil)
            #expect(try await RetentionTests.last(kms, keepDays: 30, in: 0) == nil)
            #expect(try await RetentionTests.last(kms, keepDays: 30, in: 30) == nil)
            #expect(try await RetentionTests.last(kms, keepDays: 30, in: 32) == 5)
        }
    }

    @Test("a database that is small, or large because of its keys, keeps its log")
    func size() async throws {
        try await TestKMS.run { kms in
            let small = try await RetentionTests.last(kms, megabytes: 64, in: 0)
            let full = try await RetentionTests.last(kms, megabytes: 0, in: 0)
            #expect(small == nil && full == nil)
        }
    }
}
