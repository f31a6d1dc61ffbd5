import Dispatch
import FortanixAPI
import GRDB
import KMSServer
import KMSStore
import NIOPosix
import TestTiers
import Testing

@Suite("Limits on logins")
struct LoginLimitTests {
    private static func concurrentLogins(_ kms: TestKMS, _ authorization: String, count: Int) async throws -> [Int] {
        try await withThrowingTaskGroup(of: Int.self) { group in
            for _ in 0..<count {
                group.addTask { try await kms.ask(.post, "/sys/v1/session/auth", as: authorization).status }
            }
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    private static func failures(_ kms: TestKMS) async throws -> [String] {
        try await kms.core.audit.settle()
        return try await kms.core.pool.read { db in
            try String.fetchAll(db, sql: "SELECT json_extract(record, '$.message') FROM audit ORDER BY sequence")
        }.filter { $0.hasPrefix("Login failed") }
    }

    @Test(
        "of 100 concurrent passwords at most five wrong ones are compared, and all correct ones succeed",
        arguments: [false, true])
    func concurrentPasswords(isCorrect: Bool) async throws {
        let pool = NIOThreadPool(numberOfThreads: 1)
        pool.start()
        try await TestKMS.run(blocking: pool) { kms in
            // No comparison finishes until all logins have arrived.
            let gate = DispatchSemaphore(value: 0)
            pool.submit { _ in gate.wait() }
            let authorization = TestKMS.basic("admin@localhost", isCorrect ? TestKMS.password : "wrong")
            async let answers = LoginLimitTests.concurrentLogins(kms, authorization, count: 100)
            while kms.core.throttle.queued + kms.core.loginWork.current.comparisons < 100 {
                try await Task.sleep(for: .milliseconds(1))
            }
            gate.signal()
            let statuses = try await answers.sorted()
            let refused = [Int](repeating: 401, count: 5) + [Int](repeating: 429, count: 95)
            #expect(statuses == (isCorrect ? [Int](repeating: 200, count: 100) : refused))
            #expect(kms.core.loginWork.current.comparisons == (isCorrect ? 100 : 5))
            #expect(kms.core.throttle.queued == 0)
        }
        try await pool.shutdownGracefully()
    }

    @Test("500 concurrent logins of one app all succeed, also after four failures")
    func concurrentWorkers() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let wrong = try await LoginLimitTests.concurrentLogins(kms, TestKMS.basic(app.id, "wrong"), count: 4)
            #expect(wrong == [401, 401, 401, 401])
            let statuses = try await LoginLimitTests.concurrentLogins(kms, app.authorization, count: 500)
            #expect(statuses == [Int](repeating: 200, count: 500))
        }
    }

    @Test("100 unknown names write 51 records, and apps and users at the same address still log in")
    func unknownNames() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            for number in 0..<100 {
                let answer = try await kms.ask(.post, "/sys/v1/session/auth", as: TestKMS.basic(newID(), "guess"))
                try #require(answer.status == 401)
                guard number % 20 == 19 else { continue }
                #expect(try await kms.ask(.post, "/sys/v1/session/auth", as: app.authorization).status == 200)
            }
            // The flood does not hide an attack on a real app from its account.
            #expect(try await kms.ask(.post, "/sys/v1/session/auth", as: TestKMS.basic(app.id, "guess")).status == 401)
            let admin = try await kms.administrator()
            await kms.core.summarizeFailedLogins(logger: TestKMS.logger)
            let summaries = ["Login failed 1 more time", "Login failed 50 more times"]
            let records = try await LoginLimitTests.failures(kms).sorted()
            #expect(records == [String](repeating: "Login failed", count: 50) + summaries)
            let seen = try await kms.ask(.get, "/sys/v1/logs?severity=WARNING", as: admin).json(AuditResponse.self).hits
            #expect(seen.map(\.source.actorID) == [app.id])
            // The next interval has individual records again.
            _ = try await kms.ask(.post, "/sys/v1/session/auth", as: TestKMS.basic(newID(), "guess"))
            #expect(try await LoginLimitTests.failures(kms).last == "Login failed")
        }
    }

    @Test("failures from any number of addresses take bounded records and memory, and all are counted")
    func manyAddresses() {
        let failures = FailedLogins()
        let recorded = (0..<10_000).count { failures.count(.init(address: "2001:db8::\($0)", actorType: "App")) }
        let summaries = failures.endInterval()
        #expect(recorded == FailedLogins.maxRecords && summaries.count == FailedLogins.maxSummaries + 1)
        #expect(recorded + summaries.values.reduce(0, +) == 10_000)
        #expect(failures.endInterval().isEmpty)
    }

    @Test("an address with many failures gets one password comparison at a time")
    func passwordSpraying() {
        let failures = FailedLogins()
        for _ in 0..<FailedLogins.maxRecordsPerAddress { _ = failures.count(.init(address: "a", actorType: "User")) }
        #expect(["a", "a", "b", "b"].map { failures.beginHashing(from: $0) } == [true, false, true, true])
        failures.finishHashing(from: "a")
        #expect(failures.beginHashing(from: "a"))
    }
}

extension LoginThrottle {
    /// One whole attempt with this outcome.
    func attempt(_ name: String, from address: String, _ outcome: Outcome = .undecided) async throws {
        try await begin(name, from: address)
        finish(name, from: address, outcome)
    }
}
