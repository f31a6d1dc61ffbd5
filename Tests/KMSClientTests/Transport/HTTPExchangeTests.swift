// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSBackend
import KMSClient
import KMSSupport
import KMSTransport
import TestSupport
import Testing

@Suite("What libcurl sends and accepts")
struct HTTPExchangeTests {
    private let clock = ManualClock()

    @Test(arguments: [301, 302, 307, 308])
    func aRedirectIsNotFollowed(status: Int) throws {
        let other = try ScriptedServer()
        let location = "Location: http://\(other.address)/"
        let server = try ScriptedServer { _ in ScriptedServer.response(status, headers: [location]) }
        #expect(try send(HTTPRequest(.get, "/"), transport(server)).status == status)
        #expect(other.requests.isEmpty)
    }

    @Test(arguments: [false, true])
    func theSizeOfAResponseIsLimited(hasLength: Bool) throws {
        let server = try ScriptedServer { header in
            let body = String(repeating: "x", count: header.contains("/large") ? 1_001 : 1_000)
            let chunk = "\(String(body.count, radix: 16))\r\n\(body)\r\n0\r\n\r\n"
            return hasLength
                ? ScriptedServer.response(200, body) : "HTTP/1.1 200 X\r\nTransfer-Encoding: chunked\r\n\r\n" + chunk
        }
        let transport = try transport(server) { $0.maximumResponseBytes = 1_000 }
        #expect(try send(HTTPRequest(.get, "/"), transport).body.count == 1_000)
        let error = #expect(throws: TransportError.self) { try send(HTTPRequest(.get, "/large"), transport) }
        #expect(error?.kind == .protocolViolation)
        #expect(TransportOptions(endpoint: "").maximumResponseBytes == 16 << 20)
    }

    @Test func aConnectionIsReusedWithoutTheEarlierCredential() throws {
        let server = try ScriptedServer()
        let transport = try transport(server)
        _ = try send(HTTPRequest(.delete, "/", authorization: Secret("Bearer token")), transport)
        _ = try send(HTTPRequest(.get, "/next"), transport)
        let headers = server.requests.map(\.header)
        #expect(server.requests.map(\.connection) == [0, 0])
        #expect(headers[0].hasPrefix("DELETE / ") && headers[0].contains("\r\nAuthorization: Bearer token\r\n"))
        #expect(headers[1].hasPrefix("GET /next ") && !headers[1].contains("token"))
    }

    /// libcurl itself would send a request again if a reused connection closes without a response.
    @Test(arguments: [false, true])
    func aChangeIsSentOnceAlthoughItsResponseIsLost(isRepeatable: Bool) throws {
        let server = try ScriptedServer { $0.hasPrefix("POST") ? nil : ScriptedServer.response(200) }
        let transport = try transport(server)
        _ = try send(HTTPRequest(.get, "/"), transport)
        let request = HTTPRequest(.post, "/", isRepeatable: isRepeatable)
        let error = #expect(throws: TransportError.self) { try send(request, transport) }
        let count = server.requests.count { $0.header.hasPrefix("POST") }
        #expect(isRepeatable ? count > 1 : count == 1 && error?.wasNeverSent == false)
    }

    @Test func retryAfterAndTheRequestIDAreRead() throws {
        let headers = ["Retry-After: 3000", "X-Request-ID: 42"]
        let server = try ScriptedServer { _ in ScriptedServer.response(429, headers: headers) }
        let response = try send(HTTPRequest(.get, "/"), transport(server))
        #expect(response.retryAfterSeconds == 3_000 && response.requestID == "42" && server.requests.count == 1)
    }

    @Test func plainHTTPNeverGoesThroughAProxy() throws {
        let (server, proxy) = (try ScriptedServer(), try ScriptedServer())
        let transport = try transport(server) { $0.proxy = ProxySettings(address: Secret("http://" + proxy.address)) }
        _ = try send(HTTPRequest(.get, "/"), transport)
        #expect(server.requests.count == 1 && proxy.requests.isEmpty)
    }

    @Test func aHeaderCannotBeInjected() throws {
        let server = try ScriptedServer()
        var request = HTTPRequest(.get, "/")
        request.headers = RequestHeaders([("X-Token", Secret("a\r\nX-Other: b"))])
        let error = #expect(throws: TransportError.self) { try send(request, transport(server)) }
        #expect(error?.kind == .refused && server.requests.isEmpty)
    }

    @Test(arguments: [
        (HTTPResponse.Origin.kms, 404, false), (.otherServer, 200, true), (.unknown, 200, false), (.unknown, 404, true),
    ])
    func aProxysErrorPageIsNoRefusalOfTheKMS(origin: HTTPResponse.Origin, health: Int, isOutage: Bool) throws {
        let server = try ScriptedServer { ScriptedServer.response($0.contains("/health") ? health : 403) }
        let transport = try transport(server) { options in
            options.originOf = { _ in origin }
            options.healthRequest = HTTPRequest(.get, "/health")
        }
        let error = #expect(throws: BackendError.self) {
            try FortanixDSM(transport: transport).authenticate(Secret(apiKey), deadline: soon)
        }
        #expect(error?.lacksVerdict == isOutage)
    }

    @Test func theSlotChoosesTheEndpoints() throws {
        let servers = [try ScriptedServer(), try ScriptedServer()]
        let endpoints = servers.map { "http://" + $0.address }
        let text = "backend = 'openbao'\nendpoints = \(endpoints)\nendpoint_choice = 'round_robin'"
        let transport = try Connection(ConfigurationFolder().load(text).slots[0]).transport
        for _ in 0..<2 { _ = try send(HTTPRequest(.get, "/"), transport) }
        #expect(servers.map(\.requests.count) == [1, 1])
    }

    @Test func theSlotLimitsConcurrentRequests() throws {
        let (hasArrived, mayEnd) = (DispatchSemaphore(value: 0), DispatchSemaphore(value: 0))
        let server = try ScriptedServer { header in
            if header.contains("/held") {
                hasArrived.signal()
                mayEnd.wait()
            }
            return ScriptedServer.response(200)
        }
        let text =
            "backend = 'openbao'\napi_endpoint = 'http://\(server.address)'\nmax_concurrent_requests_per_slot = 1"
        let transport = try Connection(ConfigurationFolder().load(text).slots[0]).transport
        let holder = Thread.start {
            _ = try? transport.perform(HTTPRequest(.get, "/held"), deadline: soon)
            hasArrived.signal()
        }
        hasArrived.wait()
        let error = #expect(throws: TransportError.self) {
            try transport.perform(HTTPRequest(.get, "/"), deadline: Deadline(milliseconds: 20))
        }
        mayEnd.signal()
        pthread_join(try #require(holder), nil)
        #expect(error?.wasNeverSent == true && error?.message.contains("1 requests are already in progress") == true)
        #expect(try send(HTTPRequest(.get, "/"), transport).status == 200 && server.requests.count == 2)
    }

    private func transport(_ server: ScriptedServer, _ change: (inout TransportOptions) -> Void = { _ in }) throws
        -> CurlTransport
    {
        var options = TransportOptions(endpoint: "http://" + server.address)
        options.allowsLoopbackHTTP = true
        change(&options)
        return try CurlTransport(options)
    }

    private func send(_ request: HTTPRequest, _ transport: CurlTransport) throws -> HTTPResponse {
        try clock.run { try transport.perform(request, deadline: soon) }
    }
}
