import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import Testing

/// What OpenBao's answers mean. That the requests are right, the integration tests see with a real server.
struct OpenBaoTests {
    private let clock = ManualClock()
    private let digest = [UInt8](repeating: 1, count: 32)
    private let signed = answer(200, #"{"data":{"signature":"vault:v1:AQID"}}"#)
    private let deadToken = answer(403, #"{"errors":["permission denied"]}"#)

    private func backend(
        _ way: OpenBaoSettings.Way = .approle, _ transport: ScriptedTransport
    ) throws(BackendError) -> OpenBaoTransit {
        var settings = OpenBaoSettings()
        settings.way = way
        let backend = OpenBaoTransit(settings, transport: transport)
        try backend.authenticate(Secret(way == .token ? "canary" : "name:canary"), deadline: soon)
        return backend
    }

    private func sign(_ backend: OpenBaoTransit) throws(BackendError) -> [UInt8] {
        try backend.sign(digest, with: .ecdsa(.sha256), key: KeyID("a/1"), deadline: soon)
    }

    private func login(_ count: Int, seconds: Int = 0) -> HTTPResponse {
        answer(200, #"{"auth":{"client_token":"token-\#(count)","lease_duration":\#(seconds)}}"#)
    }

    @Test func logsInAgainForADeadTokenOnly() throws {
        let policy = answer(403, #"{"errors":["1 error occurred:\n\t* permission denied\n\n"]}"#)
        let refusal = Locked(deadToken)
        let transport = ScriptedTransport { (request, count) throws(TransportError) in
            guard !request.path.hasSuffix("login") else { return self.login(count) }
            let isNew = request.authorization?.text == "Bearer token-1"
            return isNew ? self.signed : refusal.withLock { $0 }
        }
        let first = try backend(.approle, transport)
        #expect(try sign(first) == [1, 2, 3])
        #expect(transport.count("/v1/auth/approle/login") == 2)
        refusal.withLock { $0 = policy }
        let forbidden = ScriptedTransport { (request, count) throws(TransportError) in
            request.path.hasSuffix("login") ? self.login(count) : policy
        }
        let second = try backend(.approle, forbidden)
        let error = #expect(throws: BackendError.self) { try sign(second) }
        #expect(error?.kind == .forbidden && error?.message.contains("permission denied") == true)
        #expect(forbidden.count("/v1/auth/approle/login") == 1)
    }

    @Test func aLeaseIsRenewedInTimeAndOutlivesItsCredential() throws {
        let isRefused = Locked(false)
        let transport = ScriptedTransport { (request, count) throws(TransportError) in
            switch request.path {
            case "/v1/auth/approle/login":
                isRefused.withLock { $0 }
                    ? answer(400, #"{"errors":["invalid role or secret ID"]}"#) : self.login(count, seconds: 2)
            case "/v1/auth/token/renew-self":
                isRefused.withLock { $0 } ? answer(400, #"{"errors":["none"]}"#) : self.login(count, seconds: 2)
            default: self.signed
            }
        }
        try clock.run {
            let backend = try backend(.approle, transport)
            clock.advance(milliseconds: 1_250)
            _ = try sign(backend)
            #expect(transport.count("/v1/auth/token/renew-self") == 1)
            #expect(transport.count("/v1/auth/approle/login") == 1)
            isRefused.withLock { $0 = true }
            clock.advance(milliseconds: 1_250)
            for _ in 0..<3 { #expect(try sign(backend) == [1, 2, 3]) }
            #expect(transport.count("/v1/auth/approle/login") == 2)
        }
    }

    @Test func aTokenThatWasGivenIsNotRevoked() throws {
        let transport = ScriptedTransport { (request, _) throws(TransportError) in
            request.path.hasSuffix("lookup-self")
                ? answer(200, #"{"data":{"ttl":60,"renewable":true}}"#) : self.signed
        }
        let backend = try backend(.token, transport)
        _ = try sign(backend)
        backend.signOut(deadline: soon)
        #expect(transport.requests.map(\.path) == ["/v1/auth/token/lookup-self", "/v1/transit/sign/a"])
        #expect(transport.requests.last?.authorization?.text == "Bearer canary")
    }

    @Test(arguments: [("", OpenBaoSettings.Way.approle), ("name", .userpass), (":secret", .approle), ("a:b", .token)])
    func refusesWhatIsNoCredentialWithoutAsking(text: String, way: OpenBaoSettings.Way) {
        let transport = ScriptedTransport { _, _ in answer(404) }
        var settings = OpenBaoSettings()
        settings.way = way
        let backend = OpenBaoTransit(settings, transport: transport)
        let error = #expect(throws: BackendError.self) { try backend.authenticate(Secret(text), deadline: soon) }
        #expect(error?.kind == .unauthenticated && transport.requests.isEmpty)
    }

    @Test func eachVersionIsAKeyOfItsOwn() throws {
        let point = "11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo="
        let key = #"""
            {"data":{"type":"ed25519","latest_version":3,"min_decryption_version":2,"min_encryption_version":3,
             "keys":{"2":{"public_key":"\#(point)"},"3":{"public_key":"\#(point)","certificate_chain":""}}}}
            """#
        let transport = ScriptedTransport { (request, count) throws(TransportError) in
            request.path.hasSuffix("login") ? self.login(count) : answer(200, key)
        }
        let backend = try backend(.approle, transport)
        let found = try backend.listKeys(matching: KeyQuery(label: "a"), page: nil, deadline: soon).keys
        #expect(found.map(\.id.text) == ["a/2", "a/3"] && found.map(\.name) == ["a/2", "a"])
        #expect(found.map { $0.operations.contains(.sign) } == [false, true])
        #expect(found.allSatisfy { $0.publicKey?.count == 44 })
        #expect(transport.requests.last?.path == "/v1/transit/keys/a")
        // Who asks for a name that none can have causes no request.
        #expect(try backend.listKeys(matching: KeyQuery(label: "a b"), page: nil, deadline: soon).keys.isEmpty)
        #expect(transport.requests.count == 2)
    }

    @Test func aSignatureOfAnotherVersionIsNone() throws {
        let transport = ScriptedTransport { (request, count) throws(TransportError) in
            request.path.hasSuffix("login")
                ? self.login(count) : answer(200, #"{"data":{"signature":"vault:v2:AQID"}}"#)
        }
        let backend = try backend(.approle, transport)
        let error = #expect(throws: BackendError.self) { try sign(backend) }
        #expect(error?.kind == .protocolViolation)
    }

    @Test func theRehearsalRunsToItsEnd() throws { try OpenBaoTransit.rehearse() }
}
