// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSBackend
import KMSClient
import KMSSupport
import KMSTransport
import Testing

@Suite("What a failed request means, and what its error may show")
struct BackendErrorTests {
    @Test(arguments: [
        (302, BackendError.Kind.protocolViolation, true), (400, .invalid, false), (401, .unauthenticated, false),
        (403, .forbidden, false), (404, .notFound, false), (408, .timedOut, true), (409, .conflict, false),
        (413, .tooLong, false), (423, .forbidden, false), (429, .throttled, true), (500, .unavailable, true),
        (501, .unsupported, false), (503, .unavailable, true),
    ])
    func onlyAnOutageAllowsTheFallback(status: Int, kind: BackendError.Kind, isOutage: Bool) {
        let error = BackendError(BackendError.Kind(status: status), "")
        #expect(error.kind == kind && error.allowsFallback == isOutage && error.isOutage == isOutage)
    }

    /// NGINX starts during an outage, but not with settings that look wrong.
    @Test(
        arguments: [
            (TransportError.Kind.connection, nil, true), (.resolution, nil, true), (.timedOut, nil, true),
            (.tls, .expired, true), (.tls, .unknownCA, false), (.tls, .wrongName, false), (.tls, .wrongPin, false),
            (.refused, nil, false),
        ] as [(TransportError.Kind, TLSFailure?, Bool)])
    func anUntrustedKMSIsNoOutageButAllowsTheFallback(kind: TransportError.Kind, cause: TLSFailure?, isOutage: Bool) {
        var failure = TransportError(kind, "")
        failure.tlsFailure = cause
        #expect(BackendError(failure).isOutage == isOutage && BackendError(failure).allowsFallback)
    }

    @Test func aThrottledLoginDoesNotAllowTheFallback() {
        let backend = FortanixDSM(transport: ScriptedTransport { _, _ in answer(429, "Too many failed logins") })
        let error = #expect(throws: BackendError.self) { try backend.authenticate(Secret(apiKey), deadline: soon) }
        #expect(error?.kind == .throttled && error?.allowsFallback == false)
    }

    @Test(arguments: [
        ("no such curve", "no such curve"),
        ("bad header token-0", "(not shown: the response contains the credential)"),
        ("bad value ...key-material...", "(not shown: the response contains request data)"),
        ("bad value c2VjcmV0LWtleS1t...", "(not shown: the response contains request data)"),
        ("one\ntwo\u{1B}[2J\u{202E}", "one two [2J"),
        (String(repeating: "x", count: 301), String(repeating: "x", count: 300) + "…"),
    ])
    func anErrorQuotesNoSecretAndNoControlCharacter(body: String, shown: String) throws {
        let backend = try signedIn(kms { _, _ in answer(400, body, type: "text/plain") })
        let specification = KeySpecification(name: "new", type: .aes, operations: [.encrypt])
        let error = #expect(throws: BackendError.self) {
            try backend.importKey(specification, value: Secret("secret-key-material-of-32-bytes."), deadline: soon)
        }
        #expect(error?.message.hasSuffix(": 400 " + shown) == true, "\(error?.message ?? "")")
    }

    @Test func aListingCannotGoOnForever() throws {
        var page = try PageToken.next("1", after: nil)
        #expect(throws: BackendError.self) { try PageToken.next("1", after: page) }
        for number in 2..<4_000 { page = try PageToken.next("\(number)", after: page) }
        #expect(throws: BackendError.self) { try PageToken.next("4000", after: page) }
    }

    @Test(arguments: [
        ("0123456789", "x23456789x", true), ("0123456789", "x3456789x", false), ("0123", "x0123", true),
        ("0123", "xMDEyMw==", true), ("012", "x012x", false),
    ])
    func eightBytesOfASecretAreAQuotation(secret: String, text: String, isQuoted: Bool) {
        #expect(Secret(secret).isQuoted(in: text) == isQuoted)
    }

    @Test func aBodyCanBeWiped() {
        var response = answer(200, "canary")
        response.wipeBody()
        #expect(response.body.allSatisfy { $0 == 0 })
    }

    @Test func aDecodingErrorDoesNotQuoteTheValue() {
        let context = DecodingError.Context(codingPath: [], debugDescription: "canary")
        let errors: [DecodingError] = [.dataCorrupted(context), .typeMismatch(Int.self, context)]
        #expect(errors.map { FortanixDSM.describe(decodingError: $0) } == ["it is not JSON", "it has the wrong type"])
    }

    @Test(arguments: [
        "https://kms.test/a b", "https://kms.test/?a", "https://kms.test/#a", "https://[::1", "https://[::1]x",
        "https://kms.test\\other.test", "https://user:canary@kms.test", "https://kms.test:65536", "https://",
    ])
    func aMalformedAddressIsRefusedWithoutItsPassword(address: String) {
        let error = #expect(throws: EndpointURL.Failure.self) { try EndpointURL(address) }
        #expect(error?.reason.contains("canary") == false)
    }
}
