import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import Testing

/// Answers by operation, and remembers what it was asked.
func aws(_ answers: @escaping @Sendable (String, JSON) -> HTTPResponse) -> ScriptedTransport {
    ScriptedTransport { (request, _) throws(TransportError) in
        answers(request.operation, (try? JSON(String(decoding: request.body ?? [], as: UTF8.self))) ?? .null)
    }
}

extension HTTPRequest {
    var operation: String {
        let target = headers?.fields.first { $0.name == "X-Amz-Target" }?.value.text ?? ""
        return String(target.dropFirst("TrentService.".count))
    }
}

func signedIn(to transport: ScriptedTransport) throws(BackendError) -> AWSKMS {
    let backend = AWSKMS(transport: transport, settings: AWSSettings(region: "eu-central-1"))
    try backend.authenticate(Secret("AKID:secret"), deadline: soon)
    return backend
}

/// Two keys: `one` with the aliases `web` and, made later, `app`; `two` without any.
private func twoKeys(_ operation: String, _ fields: JSON) -> HTTPResponse {
    let names = ["alias/web": "one", "alias/app": "one"]
    let isOne = { (key: JSON?) in key == .string("one") || key.flatMap(\.text).flatMap { names[$0] } == "one" }
    switch operation {
    case "ListKeys":
        return fields["Marker"] == nil
            ? answer(200, #"{"Keys":[{"KeyId":"one"}],"Truncated":true,"NextMarker":"more"}"#)
            : answer(200, #"{"Keys":[{"KeyId":"two"}],"Truncated":false}"#)
    case "ListAliases":
        return answer(
            200,
            """
            {"Aliases":[{"AliasName":"alias/app","TargetKeyId":"one","CreationDate":2},
                        {"AliasName":"alias/web","TargetKeyId":"one","CreationDate":1},{"AliasName":"alias/aws/s3"}]}
            """)
    case "DescribeKey":
        guard isOne(fields["KeyId"]) || fields["KeyId"] == .string("two") else {
            return answer(400, #"{"__type":"NotFoundException","message":"none"}"#)
        }
        let id = isOne(fields["KeyId"]) ? "one" : "two"
        return answer(
            200,
            """
            {"KeyMetadata":{"KeyId":"\(id)","KeySpec":"ECC_NIST_P256","KeyUsage":"SIGN_VERIFY","KeyState":"Enabled",
             "Origin":"AWS_KMS"}}
            """)
    case "GetPublicKey": return answer(200, #"{"PublicKey":"AQI="}"#)
    case "ListResourceTags":
        return answer(200, #"{"Tags":[{"TagKey":"pkcs11-id","TagValue":"a=01"},{"TagKey":"cost","TagValue":"x"}]}"#)
    case "Sign": return answer(200, #"{"KeyId":"one","Signature":"AQI="}"#)
    default: return answer(400, #"{"__type":"UnknownOperationException"}"#)
    }
}

extension JSON {
    var text: String? { if case .string(let text) = self { text } else { nil } }
}

struct AWSTests {
    @Test func eachAliasIsALabel() throws {
        let backend = try signedIn(to: aws(twoKeys))
        let first = try backend.listKeys(matching: KeyQuery(), page: nil, deadline: soon)
        #expect(first.keys.map(\.name) == ["web", "app"])
        // The oldest alias has the key's own handle.
        #expect(first.keys.map(\.id.text) == ["one", "one@app"])
        #expect(first.keys[0].attributes == ["id": [UInt8(ascii: "a"), 1]])
        #expect(first.keys[0].publicKey == [1, 2])
        let second = try backend.listKeys(matching: KeyQuery(), page: first.next, deadline: soon)
        #expect(second.keys.map(\.name) == ["two"] && second.next == nil)
    }

    @Test func aRepeatedMarkerEndsTheListOfAliases() throws {
        let page = answer(200, #"{"Aliases":[],"Truncated":true,"NextMarker":"again"}"#)
        let backend = try signedIn(to: aws { $0 == "ListAliases" ? page : twoKeys($0, $1) })
        let error = #expect(throws: BackendError.self) {
            try backend.listKeys(matching: KeyQuery(), page: nil, deadline: soon)
        }
        #expect(error?.kind == .protocolViolation)
    }

    @Test func aLabelIsOneKey() throws {
        let transport = aws(twoKeys)
        let backend = try signedIn(to: transport)
        let page = try backend.listKeys(matching: KeyQuery(label: "app"), page: nil, deadline: soon)
        #expect(page.keys.map(\.name) == ["web", "app"] && page.next == nil)
        let operations = transport.requests.dropFirst().map(\.operation)
        #expect(operations == ["DescribeKey", "GetPublicKey", "ListResourceTags", "ListAliases"])
    }

    @Test("An ECDSA digest gets the length that the curve has at AWS", arguments: [1, 20, 32, 48, 64])
    func digests(length: Int) throws {
        let transport = aws(twoKeys)
        let backend = try signedIn(to: transport)
        let digest = (0..<length).map { UInt8($0 + 1) }
        _ = try backend.sign(
            SignatureRequest(digest, .standard(.ecdsa(.sha256)), key: KeyID("one@app")), deadline: soon)
        let expected = [UInt8](repeating: 0, count: max(0, 32 - length)) + digest.prefix(32)
        let body = try transport.lastBody()
        #expect(body["Message"] == .string(base64(expected)) && body["MessageType"] == .string("DIGEST"))
        #expect(body["SigningAlgorithm"] == .string("ECDSA_SHA_256") && body["KeyId"] == .string("one"))
    }

    @Test(
        "What is wrong with credentials, clock, region and quota",
        arguments: [
            (
                "ExpiredTokenException", "The security token included in the request is expired", "get new ones",
                .unauthenticated
            ),
            (
                "InvalidSignatureException", "Signature expired: 20260101T000000Z is now earlier than 20260101T001000Z",
                "clock is wrong", .unauthenticated
            ),
            (
                "InvalidSignatureException", "Credential should be scoped to a valid region, not 'eu-central-1'.",
                "set region", .unauthenticated
            ),
            (
                "InvalidSignatureException", "The request signature we calculated does not match", "secret access key",
                .unauthenticated
            ),
            (
                "UnrecognizedClientException", "The security token included in the request is invalid.", "is active",
                .unauthenticated
            ),
            ("ThrottlingException", "Rate exceeded", "Service Quotas", .throttled),
            ("com.amazonaws.kms#NotFoundException:x", "Key 'x' does not exist", "eu-central-1", .notFound),
            ("DisabledException", "arn is disabled.", "enable-key", .forbidden),
        ] as [(String, String, String, BackendError.Kind)])
    func remedies(type: String, message: String, remedy: String, kind: BackendError.Kind) throws {
        let backend = try signedIn(
            to: aws { operation, fields in
                operation == "Sign"
                    ? answer(400, #"{"__type":"\#(type)","message":"\#(message)"}"#) : twoKeys(operation, fields)
            })
        let error = #expect(throws: BackendError.self) {
            try backend.sign(
                SignatureRequest([UInt8](repeating: 0, count: 32), .standard(.rsaPKCS1(.sha256)), key: KeyID("one")),
                deadline: soon)
        }
        #expect(error?.kind == kind && error?.message.contains(remedy) == true, "\(error?.message ?? "")")
    }

    @Test func aCredentialThatMayNotListIsGood() throws {
        let transport = aws { _, _ in answer(400, #"{"__type":"AccessDeniedException","Message":"not authorized"}"#) }
        _ = try signedIn(to: transport)
    }

    @Test("What is no access key never leaves", arguments: ["", "AKID", "AKID:", ":secret", "a b:secret"])
    func malformed(credential: String) {
        let transport = aws(twoKeys)
        let backend = AWSKMS(transport: transport, settings: AWSSettings(region: "eu-central-1"))
        let error = #expect(throws: BackendError.self) { try backend.authenticate(Secret(credential), deadline: soon) }
        #expect(error?.kind == .unauthenticated && transport.requests.isEmpty)
    }

    @Test func anAgreementStaysHere() throws {
        let backend = try signedIn(
            to: aws { operation, fields in
                operation == "DeriveSharedSecret" && fields["PublicKey"] == .string(base64(Array("peer".utf8)))
                    ? answer(200, #"{"SharedSecret":"AQIDBA=="}"#) : twoKeys(operation, fields)
            })
        let transient = KeySpecification(name: nil, type: .ec, operations: [], isTransient: true)
        let peer = try backend.importKey(transient, value: Secret("peer"), deadline: soon)
        let agreed = try backend.agree(KeyID("one"), with: peer.id, as: transient, deadline: soon)
        #expect(try backend.export(agreed.id, deadline: soon).withBytes { Array($0) } == [1, 2, 3, 4])
        try backend.delete(agreed.id, deadline: soon)
        #expect(throws: BackendError.self) { try backend.export(agreed.id, deadline: soon) }
    }
}
