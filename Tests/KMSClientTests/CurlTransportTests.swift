import Glibc
import KMSSupport
import KMSTransport
import Testing

struct CurlTransportTests {
    private let clock = ManualClock()

    private func get(_ endpoint: String, milliseconds: Int = 600_000) -> TransportError? {
        #expect(throws: TransportError.self) {
            try CurlTransport(TransportOptions(endpoint: endpoint))
                .perform(HTTPRequest(.get, "/"), deadline: Deadline(milliseconds: milliseconds))
        }
    }

    @Test(arguments: ["http://localhost", "", "https://", "localhost"])
    func wantsHTTPS(endpoint: String) {
        let error = #expect(throws: TransportError.self) { try CurlTransport(TransportOptions(endpoint: endpoint)) }
        #expect(error?.kind == .refused)
    }

    @Test func aRefusedConnectionIsTriedForAWhileAndNamed() throws {
        let listener = try #require(Listener())
        let port = listener.port
        listener.close()
        let began = clock.now
        let error = clock.run { get("https://127.0.0.1:\(port)") }
        #expect(error?.kind == .connection && error?.wasNeverSent == true)
        #expect(error?.message.contains("https://127.0.0.1:\(port)") == true)
        #expect(error?.message.lowercased().contains("failed to connect") == true)
        #expect((Outage.retryWindow...2_000_000_000).contains(clock.now - began))
    }

    @Test func whileTheKMSIsAwayLaterRequestsFailAtOnce() throws {
        let listener = try #require(Listener())
        let transport = try CurlTransport(TransportOptions(endpoint: "https://127.0.0.1:\(listener.port)"))
        listener.close()
        clock.run {
            #expect(throws: TransportError.self) { try transport.perform(HTTPRequest(.get, "/"), deadline: soon) }
            let began = clock.now
            #expect(throws: TransportError.self) { try transport.perform(HTTPRequest(.get, "/"), deadline: soon) }
            #expect(clock.now == began)
        }
    }

    @Test func aServerThatSaysNothingCostsTheDeadline() throws {
        let listener = try #require(Listener())
        defer { listener.close() }
        // On this clock the whole time is left for libcurl, however slow the machine is.
        let error = try #require(clock.run { get("https://127.0.0.1:\(listener.port)", milliseconds: 300) })
        #expect(error.kind == .timedOut)
        #expect(error.message.contains("\(listener.port)") && error.message.lowercased().contains("time"))
    }

    @Test func whoFindsNoPlaceWaitsForOneUntilItsDeadline() throws {
        let listener = try #require(Listener())
        defer { listener.close() }
        var options = TransportOptions(endpoint: "https://127.0.0.1:\(listener.port)")
        options.maximumRequests = 1
        let transport = try CurlTransport(options)
        @Sendable func request(milliseconds: Int) -> TransportError? {
            #expect(throws: TransportError.self) {
                try transport.perform(HTTPRequest(.get, "/"), deadline: Deadline(milliseconds: milliseconds))
            }
        }
        // The holder keeps the only place until its connect timeout. On a busy machine that may come first: try again.
        var refusal: TransportError?
        for _ in 0..<10 where refusal?.message.contains("in progress") != true {
            let isOver = Locked(false)
            let holder = try #require(
                Thread.start {
                    _ = clock.run { request(milliseconds: 1_000) }
                    isOver.withLock { $0 = true }
                })
            while transport.openConnections == 0, !isOver.withLock({ $0 }) { Gate.pause(milliseconds: 1) }
            refusal = request(milliseconds: 20)
            // This one waits until the holder gives the place back.
            #expect(clock.run { request(milliseconds: 100) }?.message.contains("in progress") == false)
            pthread_join(holder, nil)
        }
        #expect(refusal?.kind == .timedOut && refusal?.wasNeverSent == true)
        #expect(refusal?.message.contains("1 requests are already in progress") == true)
    }

    @Test func aPortWithoutTLSIsNamed() throws {
        let listener = try #require(Listener())
        defer { listener.close() }
        listener.answerOnce("HTTP/1.0 400 Bad Request\r\n\r\n")
        let error = get("https://127.0.0.1:\(listener.port)")
        #expect(error?.kind == .tls)
        #expect(error?.message.contains("does not speak TLS") == true)
    }

    @Test func aPassedDeadlineSendsNothing() {
        #expect(get("https://127.0.0.1:1", milliseconds: 0)?.wasNeverSent == true)
    }

    @Test(arguments: ["", "no slash", "/a b", "/ü", "/a\r\nX: y"])
    func aPathMustBeEncoded(path: String) throws {
        let transport = try CurlTransport(TransportOptions(endpoint: "https://127.0.0.1:1"))
        let error = #expect(throws: TransportError.self) {
            try transport.perform(HTTPRequest(.get, path), deadline: soon)
        }
        #expect(error?.kind == .refused)
    }

    @Test func aCredentialMustFitIntoAHeaderAndIsNotShown() throws {
        let transport = try CurlTransport(TransportOptions(endpoint: "https://127.0.0.1:1"))
        let request = HTTPRequest(.get, "/", authorization: Secret("Basic canary\r\nX: y"))
        let error = #expect(throws: TransportError.self) { try transport.perform(request, deadline: soon) }
        #expect(error?.kind == .refused && error?.message.contains("canary") == false)
    }

    @Test(arguments: ["", "nonsense", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"])
    func unusableCACertificatesAreNamed(pem: String) throws {
        var options = TransportOptions(endpoint: "https://127.0.0.1:1")
        options.tls.authorities = Array(pem.utf8)
        let transport = try CurlTransport(options)
        let error = #expect(throws: TransportError.self) {
            try transport.perform(HTTPRequest(.get, "/"), deadline: soon)
        }
        #expect(error?.kind == .refused && error?.message.contains("ca_certs_file") == true)
    }
}
