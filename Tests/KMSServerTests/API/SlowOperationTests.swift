// SPDX-License-Identifier: Apache-2.0
import Dispatch
import HTTPTypes
import Hummingbird
import KMSServer
import KMSStore
import NIOCore
import NIOPosix
import Testing

struct SlowOperationTests {
    @Test func ownersTakeTurns() {
        var queue = FairQueue<String>(limit: 10)
        for item in ["a1", "a2", "a3", "b1", "c1", "b2"] {
            #expect(queue.add(item, size: 1, of: String(item.prefix(1))).isEmpty)
        }
        #expect((0..<7).map { _ in queue.next() } == ["a1", "b1", "c1", "a2", "b2", "a3", nil])
        #expect(queue.size == 0)
    }

    @Test func aFullQueueRefusesTheLongestLine() {
        var queue = FairQueue<String>(limit: 6)
        let items = [("a1", 2), ("a2", 2), ("a3", 2), ("a4", 1), ("b1", 1), ("b2", 1), ("b3", 1), ("b4", 1), ("b5", 1)]
        let refused = items.map { queue.add($0, size: $1, of: String($0.prefix(1))) }
        #expect(refused == [[], [], [], ["a4"], ["a3"], [], ["a2"], [], ["b5"]])
        #expect(queue.size == 6)
    }

    private static let signature = #"{"key":{"name":"k"},"hash_alg":"SHA256","data":"AAAA"}"#

    /// Runs `body` while the slow operations' only thread is busy. Its argument frees that thread.
    private static func whileBusy(
        _ body: @escaping @Sendable (TestKMS, TestKMS.TestApp, () -> Void) async throws -> Void
    )
        async throws
    {
        let pool = NIOThreadPool(numberOfThreads: 1)
        pool.start()
        try await TestKMS.run(slow: pool) { kms in
            let app = try await kms.app("web")
            _ = try await kms.key(#"{"name":"k","obj_type":"RSA","key_size":2048}"#, app)
            // The thread has left the queue once it runs this.
            try await pool.runIfActive {}
            let gate = DispatchSemaphore(value: 0)
            pool.submit { _ in gate.wait() }
            defer { gate.signal() }
            try await body(kms, app) { gate.signal() }
        }
        try await pool.shutdownGracefully()
    }

    private static func wait(for count: Int, _ kms: TestKMS) async throws {
        while kms.core.metrics.waitingOperations.value < count { try await Task.sleep(for: .milliseconds(1)) }
    }

    @Test func loginsAndHealthChecksPassWaitingOperations() async throws {
        try await Self.whileBusy { kms, app, open in
            let gate = RequestGate(Routes.router(for: kms.core), core: kms.core, limit: 1, bodyBytes: 0)
            let bytes = String(repeating: "AAAA", count: 85) + "AA=="
            let requests = [
                "sign": Self.signature,
                "verify": #"{"key":{"name":"k"},"hash_alg":"SHA256","data":"AAAA","signature":"\#(bytes)"}"#,
                "decrypt": #"{"key":{"name":"k"},"alg":"RSA","cipher":"\#(bytes)"}"#,
                "keys": #"{"name":"new","obj_type":"RSA","key_size":2048}"#,
            ]
            try await withThrowingTaskGroup { group in
                for (path, body) in requests { group.addTask { try await kms.post(path, body, app).status } }
                try await Self.wait(for: requests.count, kms)
                kms.core.metrics.inFlight.add(requests.count)
                let head = HTTPRequest(method: .get, scheme: "https", authority: "localhost", path: "/sys/v1/health")
                let request = Request(head: head, body: .init(buffer: ByteBuffer()))
                #expect(try await gate.respond(to: request, context: TestKMS.context()).status.kind == .successful)
                _ = try await kms.administrator()
                #expect(kms.core.metrics.waitingOperations.value == requests.count)
                open()
                #expect(try await group.reduce(into: []) { $0.append($1) }.sorted() == [200, 200, 201, 400])
            }
        }
    }
}
