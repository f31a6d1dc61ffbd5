// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct AzureOperationTests {
    private let kms: Transcript
    private let backend: any Backend
    private let key: String

    init() throws {
        kms = try Transcript()
        backend = try kms.azure()
        key = kms.expand("$v1")
        kms.names["body"] = #"{"alg":"RS256","value":"*"}"#
        kms.names["signed"] = #"200 {"value":"-_8"}"#
    }

    private func sign() throws -> [UInt8] { try backend.signature(.rsaPKCS1(.sha256), by: key) }

    @Test func anRSASignatureNamesItsVersionAndHash() throws {
        var cases: [(SigningAlgorithm, String, [UInt8])] = [
            (.rsaPKCS1(.sha1), "RSNULL", DigestInfo.prefix(.sha1) + filler(20)),
            (.rsaPKCS1(.ssl3), "RSNULL", filler(36)),
        ]
        for (hash, bits) in [(HashAlgorithm.sha256, 256), (.sha384, 384), (.sha512, 512)] {
            cases.append((.rsaPKCS1(hash), "RS\(bits)", filler(bits / 8)))
            cases.append((.rsaPSS(hash, mgf: hash), "PS\(bits)", filler(bits / 8)))
        }
        for (algorithm, name, value) in cases {
            let script = #"POST /keys/$v1/sign$api {"alg":"\#(name)","value":"\#(Base64URL.text(value))"} -> $signed"#
            try kms.expect(script, returns: [0xFB, 0xFF]) { try backend.signature(algorithm, by: key) }
        }
        try kms.expect(#"POST /keys/$v1/sign$api {"alg":"RSNULL","value":"-_v7"} -> $signed"#) {
            try backend.sign(SignatureRequest(filler(3), .pkcs1Block, key: KeyID(key)), deadline: soon)
        }
        for algorithm in [SigningAlgorithm.rsaPSS(.sha256, mgf: .sha1), .rsaPSS(.sha1, mgf: .sha1)] {
            kms.expect("", fails: .invalid, "PSS only with") { try backend.signature(algorithm, by: key) }
        }
    }

    @Test(arguments: [(EllipticCurve.nistP256, 256, 32), (.nistP384, 384, 48), (.nistP521, 512, 66)])
    func anECDSASignatureFollowsTheCurve(curve: EllipticCurve, bits: Int, width: Int) throws {
        let fields = try PrivateKey.generateEC(curve, in: TestContext.get()).webKey
        let digest = Base64URL.text([UInt8](repeating: 0, count: bits / 8 - 20) + filler(20))
        func signing(_ length: Int) -> String {
            #"POST /keys/$v1/sign$api {"alg":"ES\#(bits)","value":"\#(digest)"} -> 200 "#
                + #"{"value":"\#(Base64URL.text(filler(length)))"}"#
        }
        let sign = { try backend.signature(.ecdsa(.sha1), by: key) }
        let der = try ECDSASignature.der(fixedWidth: filler(2 * width))
        try kms.expect(
            "GET /keys/$v1$api -> \(azureKey("$v1", key: fields))\n" + signing(2 * width), returns: der, sign)
        kms.expect(signing(2 * width - 2), fails: .protocolViolation, "bytes, not", sign)
    }

    @Test func decryptionNamesItsPadding() throws {
        let cases: [(RSAPadding, String)] = [
            (.pkcs1V15, "RSA1_5"), (.oaep(hash: .sha1, mgf: .sha1), "RSA-OAEP"),
            (.oaep(hash: .sha256, mgf: .sha256), "RSA-OAEP-256"),
        ]
        for (padding, name) in cases {
            let script = #"POST /keys/$v1/decrypt$api {"alg":"\#(name)","value":"AQID"} -> 200 {"value":"YWJj"}"#
            try kms.expect(script, returns: "abc") { try backend.plaintext(padding, by: key) }
            kms.expect("", fails: .unsupported, "lacks") { try backend.plaintext(padding, label: [1], by: key) }
        }
        kms.expect("", fails: .unsupported, "lacks") {
            try backend.plaintext(.oaep(hash: .sha256, mgf: .sha1), by: key)
        }
    }

    @Test func refusalsAndOutagesAreToldApart() throws {
        let cases: [(String, BackendError.Kind, BackendError.Cause?, String)] = [
            ("$denied", .forbidden, .accessRule, "Crypto User"), ("$none", .notFound, nil, "KeyNotFound"),
            (azureRefusal("ForbiddenByFirewall"), .forbidden, .accessRule, "firewall"),
            (azureRefusal("KeyDisabled"), .forbidden, .keyDisabled, "kmsctl key enable"),
            ("429", .throttled, nil, "quota"), ("503", .unavailable, nil, "503"),
            (#"200 {"value":"*"}"#, .protocolViolation, nil, "not base64url"),
        ]
        for (response, kind, cause, words) in cases {
            #expect(
                kms.expect("POST /keys/$v1/sign$api $body -> " + response, fails: kind, words, sign)?.cause == cause)
        }
        let rules = try kms.slot(Transcript.azureSlot).transportRules
        let responses = [answer(403, #"{"error":{}}"#), answer(401), answer(403), answer(401, "<html>")]
        #expect(responses.map { rules.originOf?($0) } == [.kms, .kms, .otherServer, .otherServer])
        #expect(rules.retriesInternalErrors)
        kms.expect("GET /healthstatus [-] -> 503", fails: .unavailable, "503") { try backend.health(deadline: soon) }
    }

    // MARK: Renewed certificates

    private func expiry(successor: String) -> String {
        """
        POST /keys/$v1/sign$api $body -> \(azureRefusal("KeyExpired"))
        GET /keys/$v1$api -> \(azureKey("$v1", attributes: #""exp":1"#))
        GET /keys/web/versions$api -> 200 {"value":[{"kid":"$kid/$v2"},{"kid":"$kid/$v1","attributes":{"exp":1}}]}
        GET /keys/$v2$api -> \(successor)

        """
    }

    @Test func aRenewalSignsForAnExpiredVersionUntilThatIsDisabled() throws {
        let renewed = "POST /keys/$v2/sign$api $body -> $signed"
        try kms.expect(expiry(successor: azureKey("$v2")) + renewed, sign)
        try kms.expect(renewed, sign)
        kms.clock.advance(seconds: 6)
        for _ in 0..<2 {
            kms.expect(
                "POST /keys/$v1/sign$api $body -> " + azureRefusal("KeyDisabled"), fails: .forbidden, "Disabled", sign)
        }
    }

    @Test(arguments: [
        azureKey("$v2", key: "$otherEC"), azureKey("$v2", attributes: #""enabled":false"#),
        azureKey("$v2", attributes: #""nbf":99999999999"#),
    ])
    func onlyAValidVersionOfTheSameKeyPairIsARenewal(successor: String) {
        kms.expect(expiry(successor: successor), fails: .forbidden, "KeyExpired", sign)
    }

    @Test func aVersionThatIsNotValidYetHasNoRenewal() {
        let script = """
            POST /keys/$v1/sign$api $body -> \(azureRefusal("KeyNotYetValid"))
            GET /keys/$v1$api -> \(azureKey("$v1", attributes: #""nbf":99999999999,"exp":\#(Timestamp.now.seconds + day)"#))
            """
        kms.expect(script, fails: .forbidden, "KeyNotYetValid", sign)
    }

    @Test func anExpiredVersionWithARenewalStaysUsable() throws {
        let reads = expiry(successor: azureKey("$v2")).drop { $0 != "\n" }
        try kms.expect(String(reads), returns: true) { try backend.key(withID: key).isUsable }
    }

    @Test func secp256k1HasItsOwnAlgorithm() throws {
        let fields = try PrivateKey.generateEC(.secP256K1, in: TestContext.get()).webKey
        try kms.expect(
            """
            GET /keys/$v1$api -> \(azureKey("$v1", key: fields.replacing("P-256", with: "P-256K")))
            POST /keys/$v1/sign$api {"alg":"ES256K","value":"*"} -> 200 {"value":"\(Base64URL.text(filler(64)))"}
            """
        ) { try backend.signature(.ecdsa(.sha256), by: key) }
    }
}
