// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct AWSOperationTests {
    private let kms: Transcript
    private let backend: any Backend

    init() throws {
        kms = try Transcript()
        backend = try kms.awsKMS()
    }

    private func signing(_ name: String, _ length: Int, _ form: String = "DIGEST") -> String {
        #"POST Sign {$k,"Message":"\#(base64(filler(length)))","MessageType":"\#(form)","SigningAlgorithm":"\#(name)"} -> "#
    }

    @Test func aSignatureNamesItsAlgorithm() throws {
        var cases: [(SigningAlgorithm, String)] = [
            (.eddsa, signing("ED25519_SHA_512", 64, "RAW")),
            (.mldsa(nil), signing("ML_DSA_SHAKE_256", 64, "EXTERNAL_MU")),
        ]
        for (hash, bits, curve) in [(HashAlgorithm.sha256, 256, 256), (.sha384, 384, 384), (.sha512, 512, 521)] {
            let read = "POST DescribeKey {$k} -> \(awsKey("ECC_NIST_P\(curve)"))\n"
            cases.append((.rsaPKCS1(hash), signing("RSASSA_PKCS1_V1_5_SHA_\(bits)", bits / 8)))
            cases.append((.rsaPSS(hash, mgf: hash), signing("RSASSA_PSS_SHA_\(bits)", bits / 8)))
            cases.append((.ecdsa(.sha512), read + signing("ECDSA_SHA_\(bits)", bits / 8)))
        }
        for (algorithm, request) in cases {
            let backend = try kms.awsKMS()
            try kms.expect(request + #"200 {"Signature":"AQID"}"#, returns: [1, 2, 3]) {
                try backend.signature(algorithm, by: "k")
            }
        }
        kms.expect("", fails: .invalid, "same hash") { try backend.signature(.rsaPSS(.sha256, mgf: .sha1), by: "k") }
        kms.expect("", fails: .invalid, "not SHA1") { try backend.signature(.rsaPKCS1(.sha1), by: "k") }
        kms.expect("", fails: .tooLong, "4096") { try backend.signature(.eddsa, by: "k", over: filler(4_097)) }
    }

    @Test func refusalsAndOutagesAreToldApart() throws {
        let rules = try kms.slot(Transcript.awsSlot, ["AWS_EC2_METADATA_DISABLED": "true"]).transportRules
        let request = #"POST Sign {$k,"Message":"*","MessageType":"RAW","SigningAlgorithm":"ED25519_SHA_512"} -> "#
        let sign = { try backend.signature(.eddsa, by: "k", over: Array("canary message".utf8)) }
        let cases: [(String, BackendError.Kind, Int)] = [
            ("AccessDeniedException", .forbidden, 400), ("DisabledException", .forbidden, 400),
            ("KMSInvalidStateException", .forbidden, 400), ("InvalidKeyUsageException", .forbidden, 400),
            ("ValidationException", .invalid, 400), ("UnrecognizedClientException", .unauthenticated, 400),
            ("ThrottlingException", .throttled, 429), ("KMSInternalException", .unavailable, 503),
            ("KeyUnavailableException", .unavailable, 503), ("DependencyTimeoutException", .unavailable, 503),
        ]
        for (type, kind, status) in cases {
            let body = #"{"__type":"\#(type)"}"#
            kms.expect(request + "400 " + body, fails: kind, type, sign)
            #expect(rules.statusOf?(answer(400, body)) == status && rules.originOf?(answer(400, body)) == .kms)
        }
        #expect(rules.originOf?(answer(403, "<html>")) == .otherServer)
        kms.expect(request + "403 <html>", fails: .protocolViolation, "not an AWS API response", sign)
        kms.expect(request + #"200 {"Signature":""}"#, fails: .protocolViolation, "empty signature", sign)
        for secret in ["canary-secret", "ry message"] {
            kms.expect(request + #"400 {"__type":"X","message":"\#(secret)"}"#, fails: .invalid, "not shown", sign)
        }
        kms.expect("GET / [-] -> 503", fails: .unavailable, "503") { try backend.health(deadline: soon) }
        backend.signOut(deadline: soon)
        kms.expect("", fails: .unauthenticated, "not logged in", sign)
    }

    @Test func decryptionNamesItsHash() throws {
        for (hash, name) in [(HashAlgorithm.sha1, "1"), (.sha256, "256")] {
            let script = """
                POST Decrypt {$k,"CiphertextBlob":"AQID","EncryptionAlgorithm":"RSAES_OAEP_SHA_\(name)"} -> 200 {"Plaintext":"YWJj"}
                """
            try kms.expect(script, returns: "abc") { try backend.plaintext(.oaep(hash: hash, mgf: hash), by: "k") }
        }
        for padding in [RSAPadding.pkcs1V15, .oaep(hash: .sha384, mgf: .sha384), .oaep(hash: .sha256, mgf: .sha1)] {
            kms.expect("", fails: .unsupported, "OAEP only") { try backend.plaintext(padding, by: "k") }
        }
        kms.expect("", fails: .unsupported, "labels") {
            try backend.plaintext(.oaep(hash: .sha1, mgf: .sha1), label: [1], by: "k")
        }
    }

    @Test(arguments: [true, false]) func verificationReportsAMismatch(isValid: Bool) throws {
        let mac = """
            POST DescribeKey {$k} -> \(awsKey("HMAC_384"))
            POST GenerateMac {$k,"Message":"Bw==","MacAlgorithm":"HMAC_SHA_384"} -> 200 {"Mac":"AQID"}
            """
        try kms.expect(mac, returns: isValid) {
            try backend.verifyMAC(
                [1, 2, isValid ? 3 : 4], of: [7], with: .hmac(.sha384), key: KeyID("k"), deadline: soon)
        }
        kms.expect("", fails: .invalid, "matching hash") {
            try backend.mac([7], with: .hmac(.sha256), key: KeyID("k"), deadline: soon)
        }
        let verify = """
            POST Verify {$k,"Message":"*","MessageType":"EXTERNAL_MU","Signature":"AQID","SigningAlgorithm":"ML_DSA_SHAKE_256"}
                -> \(isValid ? #"200 {"SignatureValid":true}"# : #"400 {"__type":"KMSInvalidSignatureException"}"#)
            """
        try kms.expect(verify, returns: isValid) {
            try backend.verify(filler(64), signature: [1, 2, 3], with: .mldsa(nil), key: KeyID("k"), deadline: soon)
        }
    }
}
