// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct OpenBaoOperationTests {
    private let kms: Transcript
    private let backend: any Backend

    init() throws {
        kms = try Transcript()
        backend = try kms.openBao()
        kms.names["signed"] = #"200 {"data":{"signature":"vault:v2:AQID"}}"#
    }

    @Test func aSignatureNamesItsVersionAndAlgorithm() throws {
        let pkcs1 = #""prehashed":true,"signature_algorithm":"pkcs1v15","hash_algorithm":"#
        let pss = #""prehashed":true,"signature_algorithm":"pss","hash_algorithm":"#
        let hashes: [HashAlgorithm: String] = [
            .sha1: "sha1", .sha224: "sha2-224", .sha256: "sha2-256", .sha384: "sha2-384", .sha512: "sha2-512",
            .sha3_224: "sha3-224", .sha3_256: "sha3-256", .sha3_384: "sha3-384", .sha3_512: "sha3-512",
        ]
        var cases: [SigningAlgorithm: String] = [
            .ecdsa(.sha256): #""prehashed":true,"marshaling_algorithm":"asn1","#, .eddsa: "",
            .mldsa(nil): #""prehashed":true,"hash_algorithm":"mldsa-mu","#, .rsaPKCS1(.ssl3): pkcs1 + #""none","#,
        ]
        for (hash, name) in hashes {
            cases[.rsaPKCS1(hash)] = pkcs1 + #""\#(name)","#
            cases[.rsaPSS(hash, mgf: hash)] = pss + #""\#(name)","salt_length":"\#(hash.length)","#
        }
        for (algorithm, fields) in cases {
            let input = base64(filler(algorithm.hash?.length ?? 64))
            let script = #"POST /v1/transit/sign/web {\#(fields)"input":"\#(input)","key_version":2} -> $signed"#
            try kms.expect(script, returns: [1, 2, 3]) { try backend.signature(algorithm, by: "web/2") }
        }
        let salted = #"{\#(pss)"sha2-256","salt_length":"7","input":"*","key_version":2}"#
        try kms.expect("POST /v1/transit/sign/web \(salted) -> $signed") {
            try backend.sign(
                SignatureRequest(filler(32), .pss(.sha256, saltLength: 7), key: KeyID("web/2")), deadline: soon)
        }
        #expect([0, 7].map { backend.takesSalt(of: $0, .sha256, mgf: .sha256) } == [false, true])
    }

    @Test func whatTransitCannotDoIsNotSent() {
        kms.expect("", fails: .unsupported, "same hash") {
            try backend.signature(.rsaPSS(.sha256, mgf: .sha1), by: "web/2")
        }
        for key in ["web", "web/0", "../2", "a?b/2", "-a/2"] {
            kms.expect("", fails: .invalid, "not a Transit key") { try backend.signature(.eddsa, by: key) }
        }
        for padding in [RSAPadding.pkcs1V15, .raw, .oaep(hash: .sha1, mgf: .sha1), .oaep(hash: .sha256, mgf: .sha1)] {
            kms.expect("", fails: .unsupported, "only OAEP") { try backend.plaintext(padding, by: "web/2") }
        }
        kms.expect("", fails: .unsupported, "no label") {
            try backend.plaintext(.oaep(hash: .sha256, mgf: .sha256), label: [1], by: "web/2")
        }
        #expect(backend.obstacle(to: .symmetric(.aes, .gcm, iv: filler(12), associatedData: [], tagLength: 4)) != nil)
    }

    @Test func aFailedSignatureSaysWhy() {
        let cases: [(String, BackendError.Kind, String)] = [
            (#"200 {"data":{"signature":"vault:v2:"}}"#, .protocolViolation, "no result for version 2"),
            (#"200 {"data":{"signature":"vault:v21:AQID"}}"#, .protocolViolation, "no result for version 2"),
            (#"400 {"errors":["cannot sign canary message"]}"#, .invalid, "not shown"),
            (#"400 {"errors":["refusing to use soft-deleted key"]}"#, .forbidden, "soft-deleted"),
            (#"400 {"errors":["the key does not contain a private part"]}"#, .forbidden, "Only the public key"),
        ]
        for (response, kind, words) in cases {
            kms.expect(#"POST /v1/transit/sign/web {"input":"*","key_version":2} -> "# + response, fails: kind, words) {
                try backend.signature(.eddsa, by: "web/2", over: Array("canary message".utf8))
            }
        }
    }

    @Test func aBatchHasOneKeyAndItsResultsAreMatchedByReference() throws {
        let signer = try #require(backend as? any BatchSigner)
        let requests = [32, 48].map { SignatureRequest(filler($0), .standard(.ecdsa(.sha256)), key: KeyID("web/2")) }
        let results = try kms.expect(
            """
            POST /v1/transit/sign/web {"marshaling_algorithm":"asn1","prehashed":true,"key_version":2,"batch_input":[
                {"input":"\(base64(filler(32)))","reference":"0"},{"input":"\(base64(filler(48)))","reference":"1"}]}
                -> 200 {"data":{"batch_results":[
                {"signature":"vault:v2:AQID","reference":"1"},{"signature":"vault:v3:AQID","reference":"0"}]}}
            """
        ) { try signer.sign(batch: requests, deadline: soon) }
        #expect(results.map(\.index) == [1, 0])
        #expect(try results.map { try $0.result?.get() } == [[1, 2, 3], nil])
        #expect(signer.batchGroup(of: requests[0], keyBits: 256)?.key == KeyID("web/2"))
        let rsa = SignatureRequest(filler(32), .standard(.rsaPKCS1(.sha256)), key: KeyID("web/2"))
        #expect(signer.batchGroup(of: rsa, keyBits: 2_048) == nil)
    }

    @Test func decryptionNamesItsVersion() throws {
        kms.names["plain"] = #"200 {"data":{"plaintext":"YWJj"}}"#
        try kms.expect(#"POST /v1/transit/decrypt/web {"ciphertext":"vault:v2:AQID"} -> $plain"#, returns: "abc") {
            try backend.plaintext(.oaep(hash: .sha256, mgf: .sha256), by: "web/2")
        }
        let gcm = Cipher.symmetric(.aes, .gcm, iv: filler(12), associatedData: [7], tagLength: 16)
        let all = base64(filler(12) + [1, 2, 3] + filler(16))
        try kms.expect(
            #"POST /v1/transit/decrypt/web {"associated_data":"Bw==","ciphertext":"vault:v2:\#(all)"} -> $plain"#
        ) {
            try backend.decrypt(Ciphertext([1, 2, 3], tag: filler(16)), with: gcm, key: KeyID("web/2"), deadline: soon)
        }
    }

    @Test(arguments: [true, false]) func verificationReportsAMismatch(isValid: Bool) throws {
        let hmac = """
            POST /v1/transit/hmac/web/sha2-384 {"input":"Bw==","key_version":2} -> 200 {"data":{"hmac":"vault:v2:AQID"}}
            """
        try kms.expect(hmac, returns: isValid) {
            try backend.verifyMAC(
                [1, 2, isValid ? 3 : 4], of: [7], with: .hmac(.sha384), key: KeyID("web/2"), deadline: soon)
        }
        var message = SigningAlgorithm.Message(context: [])
        message.bytes = [7]
        let verify = """
            POST /v1/transit/verify/web {"input":"Bw==","signature":"vault:v2:AQID"} -> 200 {"data":{"valid":\(isValid)}}
            """
        try kms.expect(verify, returns: isValid) {
            try backend.verify(
                filler(64), signature: [1, 2, 3], with: .mldsa(message), key: KeyID("web/2"), deadline: soon)
        }
        kms.expect("", fails: .unsupported, "without a context") {
            try backend.verify(
                [], signature: [], with: .mldsa(.init(context: [1])), key: KeyID("web/2"), deadline: soon)
        }
    }
}
