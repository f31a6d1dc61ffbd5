// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import Testing

@Suite("A call that waits for its approval")
struct FortanixApprovalTests {
    private static let list = "/sys/v1/approval_requests"
    private static let one = list + "/22222222-2222-3333-4444-555555555555"
    private let clock = ManualClock()

    private static func ticket(_ status: String) -> String {
        #"{"request_id":"\#(one.suffix(36))","status":"\#(status)"}"#
    }

    /// - Parameter polls: the responses to the polls. The last one repeats.
    private func guarded(_ polls: [HTTPResponse], result: String = #"{"status":200,"body":{"signature":"AQ=="}}"#)
        -> ScriptedTransport
    {
        kms { request, count in
            switch (request.method, request.path) {
            case (.post, Self.list): answer(201, Self.ticket("PENDING"))
            case (.get, Self.one): polls[min(count, polls.count - 1)]
            case (.delete, Self.one): answer(204)
            case (.post, Self.one + "/result"): answer(200, result)
            default: answer(403, "This operation requires approval", type: "text/plain")
            }
        }
    }

    private func backend(_ transport: ScriptedTransport, isEnabled: Bool = true) throws -> FortanixDSM {
        var settings = Configuration.Slot()
        settings.approvalWait.isEnabled = isEnabled
        settings.approvalWait.maxSeconds = 30
        let backend = FortanixDSM(transport: transport, settings: settings)
        try clock.run { try backend.authenticate(Secret(apiKey), deadline: soon) }
        return backend
    }

    private func sign(_ backend: FortanixDSM, isInCall: Bool = true) -> Result<[UInt8], BackendError> {
        let request = SignatureRequest([UInt8](repeating: 1, count: 32), .standard(.ecdsa(.sha256)), key: KeyID("k"))
        func sign() -> Result<[UInt8], BackendError> {
            Result { () throws(BackendError) in try backend.sign(request, deadline: soon) }
        }
        return clock.run { isInCall ? CallClock.run(sign) : sign() }
    }

    private func refusal(_ result: Result<[UInt8], BackendError>) throws -> BackendError {
        let error = try #require(throws: BackendError.self) { try result.get() }
        #expect(!error.allowsFallback)
        return error
    }

    @Test("the wait outlasts an outage, and submits exactly the refused request")
    func approved() throws {
        let transport = guarded([
            answer(200, Self.ticket("PENDING")), answer(503), answer(200, Self.ticket("APPROVED")),
        ])
        #expect(try sign(backend(transport)).get() == [1])
        let bodies = transport.requests.map { String(decoding: $0.body ?? [], as: UTF8.self) }
        #expect(bodies[2].contains(#""body":"# + bodies[1]) && bodies[2].contains(path.sign))
        #expect(transport.count(Self.list) == 1 && transport.count(Self.one) == 3)
    }

    @Test("a program's immediate retry after a denial asks nobody again, and a later call does")
    func denied() throws {
        let transport = guarded([answer(200, Self.ticket("DENIED"))])
        let backend = try backend(transport)
        for _ in 0..<2 { #expect(try refusal(sign(backend)).message.hasSuffix("was denied")) }
        #expect(transport.count(Self.list) == 1)
        clock.advance(seconds: 3)
        _ = sign(backend)
        #expect(transport.count(Self.list) == 2)
    }

    @Test("a timeout withdraws the request, and is no outage", arguments: [200, 503])
    func timeout(status: Int) throws {
        let transport = guarded([answer(status, Self.ticket("PENDING"))])
        #expect(try refusal(sign(backend(transport))).message.contains("within 30 s"))
        #expect(transport.trace.last == "DELETE " + Self.one && transport.count(Self.one) == 7)
    }

    @Test("any other end of the wait withdraws the request too")
    func abandoned() throws {
        let transport = guarded([answer(400, "unexpected", type: "text/plain")])
        #expect(try refusal(sign(backend(transport))).message.hasSuffix("is withdrawn"))
        #expect(transport.trace.last == "DELETE " + Self.one)
    }

    @Test("a request's ID that is no UUID reaches neither a path nor the terminal")
    func foreignID() throws {
        let transport = kms { request, _ in
            request.path == Self.list
                ? answer(201, #"{"request_id":"../keys","status":"PENDING"}"#)
                : answer(403, "This operation requires approval", type: "text/plain")
        }
        #expect(try refusal(sign(backend(transport))).message.contains("no usable request ID"))
    }

    @Test("an approved request that fails gives the KMS's reason", arguments: [400, 503])
    func failed(status: Int) throws {
        let transport = guarded([answer(200, Self.ticket("FAILED"))], result: #"{"status":\#(status),"body":"no key"}"#)
        #expect(try refusal(sign(backend(transport))).message.contains("no key"))
    }

    @Test("nothing is submitted without the setting, or by kmsctl")
    func noWait() throws {
        let transport = guarded([])
        let unset = try refusal(sign(backend(transport, isEnabled: false)))
        #expect(unset.remedy?.contains("quorum_approval.wait_for_quorum_approval.enabled = true") == true)
        #expect(try refusal(sign(backend(transport), isInCall: false)).cause == .approvalRequired)
        #expect(transport.count(Self.list) == 0)
    }
}
