import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import Testing

/// What OpenBao's responses mean.
struct OpenBaoTests {
    private let clock = ManualClock()
    private let digest = [UInt8](repeating: 1, count: 32)
    private let signed = answer(200, #"{"data":{"signature":"vault:v1:AQID"}}"#)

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
        try backend.sign(SignatureRequest(digest, .standard(.ecdsa(.sha256)), key: KeyID("a/1")), deadline: soon)
    }

    private func login(_ count: Int, seconds: Int = 0) -> HTTPResponse {
        answer(200, #"{"auth":{"client_token":"token-\#(count)","lease_duration":\#(seconds)}}"#)
    }

    /// Recorded from OpenBao 2.7 and Vault 2.0.1, for tokens that are wrong, expired, revoked or used up.
    private static let invalidTokens = [
        #"{"errors":["permission denied"]}"#,
        #"{"errors":["2 errors occurred:\n\t* permission denied\n\t* invalid token\n\n"]}"#,
    ]

    @Test(arguments: invalidTokens) func logsInAgainForADeadTokenOnly(body: String) throws {
        let deadToken = answer(403, body)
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

    @Test(arguments: invalidTokens) func anInvalidTokenIsNamedInEveryError(body: String) throws {
        let isValid = Locked(true)
        let transport = ScriptedTransport { (request, _) throws(TransportError) in
            guard isValid.withLock({ $0 }) else { return answer(403, body) }
            return request.path.hasSuffix("lookup-self") ? answer(200, #"{"data":{}}"#) : self.signed
        }
        try clock.run {
            let backend = try backend(.token, transport)
            isValid.withLock { $0 = false }
            for _ in 0..<3 {
                let error = #expect(throws: BackendError.self) { try sign(backend) }
                #expect(error?.kind == .unauthenticated)
                #expect(error?.message.contains("the token has expired, was revoked or is wrong") == true)
            }
            #expect(transport.count("/v1/auth/token/lookup-self") == 2)
            let refused = #expect(throws: BackendError.self) { try self.backend(.token, transport) }
            #expect(refused?.kind == .unauthenticated)
            isValid.withLock { $0 = true }
            clock.advance(milliseconds: 1_000)
            #expect(try sign(backend) == [1, 2, 3])
        }
    }

    /// The messages are the same in OpenBao 2.7 and Vault 2.0.1.
    @Test(arguments: [
        ("requested version for signing is less than the minimum encryption key version", BackendError.Kind.forbidden),
        ("cannot generate HMAC: version is too old (disallowed by policy)", .forbidden),
        ("ciphertext or signature version is disallowed by policy (too old)", .forbidden),
        ("version for export is below minimum decryption version", .forbidden),
        ("private key material is not exportable", .forbidden),
        ("key type aes256-gcm96 does not support signing", .forbidden),
        ("message decryption not supported for key type ecdsa-p256", .forbidden),
        ("requested version for signing is higher than the latest key version", .notFound),
        ("key version does not exist; latest key version is 2", .notFound),
        ("invalid ciphertext: version is too new", .notFound),
        ("signing key not found", .notFound),
        ("cipher: message authentication failed", .invalid),
    ])
    func aRefusalOfTheKeyIsNotOneOfTheData(message: String, kind: BackendError.Kind) throws {
        let transport = ScriptedTransport { (request, count) throws(TransportError) in
            request.path.hasSuffix("login") ? self.login(count) : answer(400, #"{"errors":["\#(message)"]}"#)
        }
        let backend = try backend(.approle, transport)
        let error = #expect(throws: BackendError.self) { try sign(backend) }
        #expect(error?.kind == kind && error?.message.contains(message) == true)
    }

    @Test(arguments: [
        (#""ttl":0,"num_uses":0"#, "does not expire", ""),
        (#""ttl":0,"num_uses":4"#, "does not expire", "4 uses left (num_uses), and each request consumes one"),
        (#""ttl":0,"num_uses":-1"#, "does not expire", "0 uses left (num_uses), and each request consumes one"),
        (#""ttl":600,"renewable":false"#, "expires at 2", "cannot be renewed"),
        (#""ttl":9223372036854775807"#, "expires at 2", "cannot be renewed"),
        (#""ttl":600,"renewable":true"#, "expires at 2", "maximum TTL in any case"),
        (#""ttl":600,"renewable":true,"period":600"#, "expires at 2", "while a program is idle"),
        (#""ttl":600,"renewable":true,"period":600,"explicit_max_ttl":900"#, "expires at 2", "maximum TTL in any case"),
    ])
    func reportsTheLimitsOfAToken(fields: String, credential: String, warning: String) throws {
        let transport = ScriptedTransport { _, _ in answer(200, #"{"data":{\#(fields)}}"#) }
        let report = try #require(try backend(.token, transport).loginReport)
        #expect(report.credential.contains(credential))
        #expect(warning.isEmpty ? report.warning == nil : report.warning?.detail.hasSuffix(warning) == true)
    }

    @Test func aNamedKeyNeedsOneRead() throws {
        let transport = ScriptedTransport { (request, count) throws(TransportError) in
            request.path.hasSuffix("login")
                ? self.login(count) : answer(200, #"{"data":{"type":"aes256-gcm96","latest_version":2}}"#)
        }
        let found = try backend(.approle, transport).keys(named: "a", deadline: soon)
        #expect(found.map(\.id.text) == ["a/1", "a/2"])
        #expect(transport.requests.map(\.path) == ["/v1/auth/approle/login", "/v1/transit/keys/a"])
        #expect(transport.requests.allSatisfy { $0.headers?.fields.first?.name == "X-Vault-Request" })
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

    @Test(arguments: [
        ("", OpenBaoSettings.Way.approle), ("name", .userpass), (":secret", .approle), ("a:b", .token),
        ("", .jwt), ("1234", .jwt), ("a.b", .kubernetes), ("a..c", .jwt), ("a.b.c:d", .jwt), ("1234", .agent),
    ])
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
}
