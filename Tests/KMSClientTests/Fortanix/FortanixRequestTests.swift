// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

/// Whole requests to Fortanix's API, and the checks of their responses.
struct FortanixRequestTests {
    private let kms: Transcript
    private let backend: any Backend

    init() throws {
        kms = try Transcript()
        backend = try kms.backend("api_endpoint = 'https://dsm.test'")
        kms.headers = "Authorization: Bearer canary-token"
        kms.names = [
            "key": #""key":{"kid":"k"}"#, "digest": #""hash":"\#(base64(filler(32)))","hash_alg":"SHA256""#,
            "list": "GET /crypto/v1/keys?limit=1000&sort=kid:asc&show_pub_key=true&show_kcv=true",
            "info": "POST /crypto/v1/keys/info?show_pub_key=true", "ec": #""obj_type":"EC","pub_key":"AQID""#,
            "login": """
            POST /sys/v1/session/auth [Authorization: Basic \(apiKey)]
                -> 200 {"token_type":"Bearer","expires_in":600,"access_token":"canary-token","entity_id":"e"
            """,
        ]
        try kms.expect("$login}") { try backend.logIn(apiKey) }
    }

    @Test func aReplacedAPIKeyIsReportedAndAReadinessCheckRefreshesTheSession() throws {
        #expect(backend.loginReport == nil)
        try kms.expect(
            """
            $login,"credential_valid_until":"20300101T000000Z"}
            POST /sys/v1/session/terminate -> 204
            POST /sys/v1/session/refresh -> 204
            """
        ) {
            try backend.logIn(apiKey)
            _ = try backend.keepReady(deadline: soon)
        }
        expectText(backend.loginReport?.warning?.detail, has: "expires at 2030-01-01")
    }

    @Test func aSignatureNamesItsHashAndPadding() throws {
        for hash in [HashAlgorithm.sha1, .sha256, .sha384, .sha512] {
            let start =
                #"POST /crypto/v1/sign {$key,"hash":"\#(base64(filler(hash.length)))","hash_alg":"\#(hash.rawValue)""#
            let modes: [SigningAlgorithm: String] = [
                .ecdsa(hash): "", .rsaPKCS1(hash): #","mode":{"PKCS1_V15":{}}"#,
                .rsaPSS(hash, mgf: .sha384): #","mode":{"PSS":{"mgf":{"mgf1":{"hash":"SHA384"}}}}"#,
            ]
            for (algorithm, mode) in modes {
                try kms.expect(start + mode + #"} -> 200 {"kid":"k","signature":"AQID"}"#, returns: [1, 2, 3]) {
                    try backend.signature(algorithm, by: "k")
                }
            }
        }
        let echo = #"POST /crypto/v1/sign {$key,"data":"*","hash_alg":"SHA512"} -> 400 bad canary message"#
        kms.expect(echo, fails: .invalid, "not shown") {
            try backend.signature(.eddsa, by: "k", over: Array("canary message".utf8))
        }
    }

    @Test func aBatchYieldsOnlySignaturesOfTheRightKeyAndFinalRefusals() throws {
        let signer = try #require(backend as? any BatchSigner)
        let request = SignatureRequest(filler(32), .standard(.ecdsa(.sha256)), key: KeyID("k"))
        let cases = [
            (#""status":200,"body":{"kid":"k","signature":"AQID"}"#, "[1, 2, 3]"),
            (#""status":200,"body":{"kid":"z","signature":"AQID"}"#, "retry"),
            (#""status":200,"body":{"kid":"k","signature":""}"#, "retry"),
            (#""status":200,"index":1,"body":{"kid":"k","signature":"AQID"}"#, "retry"),
            (#""status":403,"error":"disabled""#, "forbidden"),
            (#""status":403,"error":"Session does not exist""#, "retry"),
            (#""status":404,"error":"no key""#, "retry"), (#""status":503,"error":"busy""#, "retry"),
        ]
        for (item, outcome) in cases {
            try kms.expect("POST /crypto/v1/keys/batch/sign [{$key,$digest}] -> 200 [{\(item)}]", returns: outcome) {
                switch try signer.sign(batch: [request], deadline: soon).first?.result {
                case .success(let signature): "\(signature)"
                case .failure(let error): "\(error.kind)"
                case nil: "retry"
                }
            }
        }
        let short = SignatureRequest([1], request.scheme, key: request.key)
        let transient = SignatureRequest(request.input, request.scheme, key: KeyID("AQID", .transient))
        #expect(
            [request, short, transient].map { signer.batchGroup(of: $0, keyBits: 256) != nil } == [true, false, false])
    }

    @Test func aResultOfAnotherKeyIsRejected() throws {
        let key = KeyID("k")
        var changes = KeyChanges()
        changes.name = "n"
        let calls: [(String, () throws -> Any)] = [
            (
                #"POST /crypto/v1/verify {$key,$digest,"signature":"AQID"}"#,
                {
                    try backend.verify(
                        filler(32), signature: [1, 2, 3], with: .ecdsa(.sha256), key: key, deadline: soon)
                }
            ),
            (
                #"POST /crypto/v1/decrypt {$key,"alg":"RSA","mode":{"PKCS1_V15":{}},"cipher":"AQID"}"#,
                { try backend.plaintext(.pkcs1V15, by: "k") }
            ),
            (
                #"POST /crypto/v1/mac {$key,"data":"Bw=="}"#,
                { try backend.mac([7], with: .cmac, key: key, deadline: soon) }
            ),
            (
                #"POST /crypto/v1/macverify {$key,"data":"Bw==","mac":"*"}"#,
                { try backend.verifyMAC(filler(16), of: [7], with: .cmac, key: key, deadline: soon) }
            ),
            (#"PATCH /crypto/v1/keys/k once {"name":"n"}"#, { try backend.update(key, changes, deadline: soon) }),
        ]
        let rest = #""result":true,"plain":"AQ==","mac":"\#(base64(filler(16)))",$ec}"#
        for (request, call) in calls {
            try kms.expect(request + #" -> 200 {"kid":"k","# + rest, call)
            kms.expect(request + #" -> 200 {"kid":"z","# + rest, fails: .protocolViolation, "used key z", call)
        }
        try kms.expect(calls[0].0 + #" -> 200 {"kid":"k","result":false}"#, returns: false) {
            try calls[0].1() as? Bool
        }
    }

    @Test func aNameIncludesItsUsablePredecessors() throws {
        try kms.expect(
            """
            $list&pkcs11_label=web -> 200 [{"kid":"c","name":"web",$ec,"links":{"replaced":"b"}}]
            $info {"kid":"b"} -> 200 {"kid":"b","name":"old",$ec,"links":{"replaced":"a"}}
            $info {"kid":"a"} -> 200 {"kid":"a","name":"older",$ec,"enabled":false}
            """, returns: ["c=web", "b=old"]
        ) { try backend.objects(named: "web") }
    }

    @Test func aLookupFollowsAtMostEightRotationsAndFailsInAnOutage() throws {
        let start = #"$list&pkcs11_label=web -> 200 [{"kid":"c","name":"web",$ec,"links":{"replaced":"b"}}]"#
        let read = "\n" + #"$info {"kid":"b"} -> "#
        let loop = String(repeating: read + #"200 {"kid":"b","name":"old",$ec,"links":{"replaced":"b"}}"#, count: 8)
        let find = { try backend.objects(named: "web") }
        try kms.expect(start + loop, returns: ["c=web", "b=old"], find)
        try kms.expect(start + read + "403 no", returns: ["c=web"], find)
        kms.expect(start + read + "503", fails: .unavailable, "503", find)
    }

    @Test func aListingHasIntermediatesButNoReplacedCertificate() throws {
        let certificate = #""name":"web","obj_type":"CERTIFICATE","value":"MAA=""#
        let found = try kms.expect(
            """
            $list -> 200 [{"kid":"a",\(certificate),"state":"Deactivated","links":{"replacement":"b"}},
                {"kid":"b",\(certificate),"custom_metadata":{"chain-notes":"acme",
                "issuers-1":"-----BEGIN CERTIFICATE-----MAE=-----END CERTIFICATE-----"}}]
            """
        ) { try backend.listKeys(matching: KeyQuery(), page: nil, deadline: soon).keys }
        #expect(
            found.map(\.summary) == ["b=web", "b/1=web issuer 1"] && found.map(\.value) == [[0x30, 0], [0x30, 1]])
        #expect(found.first?.chainNotes == "acme" && found.last?.attributes == ["id": Array("b/1".utf8)])
        kms.expect(
            """
            $list -> 200 [{"kid":"a","obj_type":"CERTIFICATE"}]
            POST /crypto/v1/keys/info?show_value=true {"kid":"a"} -> 503
            """, fails: .unavailable, "503"
        ) { try backend.objects() }
    }

    @Test func theListOfNamesHasOnlyUsablePrivateKeys() throws {
        try kms.expect(
            """
            $list -> 200 [{"kid":"a","name":"web",$ec},{"kid":"b","name":"off",$ec,"enabled":false},
                {"kid":"c","name":"public",$ec,"public_only":true},{"kid":"d","name":"aes","obj_type":"AES"},
                {"kid":"e","name":"other",$ec,"custom_metadata":{"pkcs11-label":"web"}}]
            $list&start=e -> 200 []
            """, returns: ["web"]
        ) { try backend.names() }
    }

    @Test func onlyKmsdsListingEndsWithAShortPage() throws {
        let page = #"[{"kid":"a","name":"web",$ec}]"#
        try kms.expect("$list -> 200 [yes] \(page)", returns: ["web"]) { try backend.names() }
        try kms.expect("$list -> 200 \(page)\n$list&start=a -> 200 []", returns: ["web"]) { try backend.names() }
    }

    @Test func aRepeatedPageFailsTheListing() {
        let page = "[" + (100..<200).map { #"{"kid":"\#($0)","obj_type":"AES"}"# }.joined(separator: ",") + "]"
        kms.expect(
            "$list -> 200 \(page)\n$list&start=199 -> 200 \(page)", fails: .protocolViolation,
            "pagination"
        ) { try backend.names() }
    }

    @Test func aDescriptionTellsExpiryAndWhetherTheKeyCanLeave() throws {
        func key(_ fields: String) throws -> KeyDescription {
            try kms.expect(#"$info {"kid":"k"} -> 200 {"kid":"k",$ec,\#(fields)}"#) { try backend.key(withID: "k") }
        }
        #expect(
            try !key(#""key_ops":["EXPORT"]"#).isNeverExportable && !key(#""never_exportable":false"#).isNeverExportable
        )
        #expect(try key(#""deactivation_date":"19700101T000007Z""#).endSeconds == 7)
        #expect(try key(#""state":"Compromised""#).hasFinalState && !key(#""key_ops":["SIGN"]"#).isManageable)
    }

    @Test func aProxysPageIsNoRefusal() throws {
        let rules = try kms.slot("api_endpoint = 'https://dsm.test'").transportRules
        var marked = answer(403, "no")
        marked.requestID = "1"
        let responses = [
            marked, answer(401, "Session does not exist"), answer(403, "no"), answer(403, " <html>"), answer(403),
        ]
        #expect(responses.map { rules.originOf?($0) } == [.kms, .kms, .unknown, .otherServer, .otherServer])
    }
}
