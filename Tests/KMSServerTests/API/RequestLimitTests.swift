// SPDX-License-Identifier: Apache-2.0
import HTTPTypes
import Hummingbird
import KMSServer
import KMSStore
import NIOCore
import NIOEmbedded
import NIOHTTP1
import Testing

@Suite("Limits on requests")
struct RequestLimitTests {
    @Test("too many requests, too many bytes of bodies, and a stranger's long body are refused")
    func gate() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let gate = RequestGate(Routes.router(for: kms.core), core: kms.core, limit: 1, bodyBytes: 30_000)
            func send(_ path: String = "/crypto/v1/digest", bytes: Int, as authorization: String?) async throws
                -> Response
            {
                let body = ByteBuffer(string: #"{"alg":"SHA256","data":"\#(String(repeating: "A", count: bytes))"}"#)
                var head = HTTPRequest(method: .post, scheme: "https", authority: "localhost", path: path)
                head.headerFields[.authorization] = authorization
                head.headerFields[.contentLength] = "\(body.readableBytes)"
                return try await gate.respond(
                    to: Request(head: head, body: .init(buffer: body)), context: TestKMS.context())
            }
            for _ in 0..<2 { #expect(try await send(bytes: 20_000, as: app.authorization).status == .ok) }
            #expect(try await send(bytes: 40_000, as: app.authorization).status == .serviceUnavailable)
            #expect(try await send("/sys/v1/session/auth/discover", bytes: 4, as: nil).status == .ok)
            #expect(try await send("/sys/v1/session/auth/discover", bytes: 20_000, as: nil).status == .unauthorized)
            kms.core.metrics.inFlight.add(1)
            let busy = try await send(bytes: 4, as: app.authorization)
            #expect(busy.status == .serviceUnavailable && busy.headers[.retryAfter] != nil)
            try await kms.post("digest", String(repeating: " ", count: 1_048_577), app).expect(413, "1048576")
        }
    }

    @Test("a connection is closed after the timeout for its headers, for its body, or for its next request")
    func timeouts() async throws {
        try await TestKMS.run { kms in
            let head = HTTPRequestHead(version: .http1_1, method: .GET, uri: "/")
            let timeouts: [WritableKeyPath<Limits, Int>] = [\.headSeconds, \.bodySeconds, \.idleSeconds]
            func isClosed(inPhase phase: Int, expired timeout: WritableKeyPath<Limits, Int>) throws -> Bool {
                var limits = Limits()
                for other in timeouts { limits[keyPath: other] = other == timeout ? 0 : 86_400 }
                let channel = EmbeddedChannel(handlers: QuickRoutes([], core: kms.core, limit: 1).handlers(limits))
                defer { _ = try? channel.finish() }
                channel.connect(to: try SocketAddress(ipAddress: "192.0.2.1", port: 1), promise: nil)
                if phase > 0 { try channel.writeInbound(HTTPServerRequestPart.head(head)) }
                if phase > 1 {
                    try channel.writeInbound(HTTPServerRequestPart.end(nil))
                    try channel.writeOutbound(HTTPServerResponsePart.end(nil))
                }
                channel.embeddedEventLoop.advanceTime(to: .now())
                return !channel.isActive
            }
            for phase in timeouts.indices {
                let closing = try timeouts.indices.filter { try isClosed(inPhase: phase, expired: timeouts[$0]) }
                #expect(closing == [phase])
            }
        }
    }
}
