// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct GoogleOperationTests {
    private let kms: Transcript
    private let backend: any Backend

    init() throws {
        kms = try Transcript()
        backend = try kms.google()
        // RFC 3720's checksum has this value for the digits 1 to 9.
        kms.names["digits"] = #""MTIzNDU2Nzg5""#
        kms.names["sum"] = #""3808858755""#
    }

    private var digits: [UInt8] { Array("123456789".utf8) }

    private func signing(_ version: Int, _ field: String?, _ input: [UInt8]) -> String {
        let (value, sum) = ("\"\(base64(input))\"", checksum(input))
        let body = field.map { #""digest":{"\#($0)":\#(value)},"digestCrc32c""# } ?? #""data":\#(value),"dataCrc32c""#
        return """
            POST /v1/$web/\(version):asymmetricSign {\(body):\(sum)} -> 200 {"name":"$web/\(version)",
                "signature":$digits,"signatureCrc32c":$sum,"verified\(field == nil ? "Data" : "Digest")Crc32c":true}

            """
    }

    /// The intact exchange succeeds, also as a retry. Each damage of its response fails after three attempts.
    private func expectIntegrity(
        _ exchange: String, _ damages: [(String, String)], at place: SourceLocation = #_sourceLocation,
        _ call: () throws -> Any
    ) throws {
        let sides = exchange.split(separator: " -> ")
        for (right, wrong) in damages {
            let damaged = "\(sides[0]) -> \(sides[1].replacing(right, with: wrong))\n"
            kms.expect(String(repeating: damaged, count: 3), fails: .protocolViolation, "CRC32C", at: place, call)
        }
        try kms.expect("\(sides[0]) -> 200 {}\n" + exchange, at: place, call)
    }

    @Test func aSignatureFollowsTheKeysAlgorithm() throws {
        let cases: [(String, SigningAlgorithm, String?, [UInt8])] = [
            ("EC_SIGN_P256_SHA256", .ecdsa(.sha512), "sha256", filler(32)),
            ("EC_SIGN_P384_SHA384", .ecdsa(.sha384), "sha384", filler(48)),
            ("EC_SIGN_ED25519", .eddsa, nil, filler(64)),
            ("RSA_SIGN_PSS_2048_SHA256", .rsaPSS(.sha256, mgf: .sha256), "sha256", filler(32)),
            ("RSA_SIGN_PSS_4096_SHA512", .rsaPSS(.sha512, mgf: .sha512), "sha512", filler(64)),
            ("RSA_SIGN_PKCS1_2048_SHA256", .rsaPKCS1(.sha256), "sha256", filler(32)),
            ("RSA_SIGN_RAW_PKCS1_2048", .rsaPKCS1(.sha384), nil, DigestInfo.prefix(.sha384) + filler(48)),
        ]
        for (version, (name, algorithm, field, input)) in zip(1..., cases) {
            try kms.expect(googlePublicKey(version, name) + signing(version, field, input), returns: digits) {
                try backend.signature(algorithm, by: "web/\(version)")
            }
        }
        // Google would sign with the key's own padding and hash.
        let mismatches: [(SigningAlgorithm, String)] = [
            (.rsaPKCS1(.sha256), "web/4"), (.rsaPSS(.sha384, mgf: .sha384), "web/4"),
            (.rsaPSS(.sha256, mgf: .sha1), "web/4"), (.rsaPSS(.sha256, mgf: .sha256), "web/6"),
            (.rsaPKCS1(.sha512), "web/6"),
        ]
        for (algorithm, key) in mismatches {
            kms.expect("", fails: .invalid, "allows only") { try backend.signature(algorithm, by: key) }
        }
        kms.expect("", fails: .invalid, "allows only") {
            try backend.sign(SignatureRequest([1], .pkcs1Block, key: KeyID("web/6")), deadline: soon)
        }
        kms.expect("", fails: .tooLong, "65536") { try backend.signature(.eddsa, by: "web/3", over: filler(65_537)) }
    }

    @Test func anMLDSAKeySignsWhatItsAlgorithmTakes() throws {
        var message = SigningAlgorithm.Message(context: [])
        message.bytes = [7]
        for (version, suffix, field, input) in [(1, "_EXTERNAL_MU", "externalMu", filler(64)), (2, "", nil, [7])] {
            let read = """
                GET /v1/$web/\(version)/publicKey -> 400 {"error":{"status":"INVALID_ARGUMENT"}}
                GET /v1/$web/\(version)/publicKey?publicKeyFormat=NIST_PQC -> 200 {"name":"$web/\(version)",
                    "algorithm":"PQ_SIGN_ML_DSA_44\(suffix)",
                    "publicKey":{"data":"\(base64(filler(1_312)))","crc32cChecksum":\(checksum(filler(1_312)))}}

                """
            try kms.expect(read + signing(version, field, input)) {
                try backend.signature(.mldsa(message), by: "web/\(version)")
            }
        }
        kms.expect("", fails: .invalid, "without a context") {
            try backend.signature(.mldsa(.init(context: [1])), by: "web/2")
        }
    }

    @Test(arguments: [(2, filler(1_312)), (1, [0])])
    func aDamagedMLDSAKeyIsRejected(version: Int, summed: [UInt8]) {
        let read = """
            GET /v1/$web/1/publicKey?publicKeyFormat=NIST_PQC -> 200 {"name":"$web/\(version)",
                "algorithm":"PQ_SIGN_ML_DSA_44",
                "publicKey":{"data":"\(base64(filler(1_312)))","crc32cChecksum":\(checksum(summed))}}

            """
        let script = "GET /v1/$web/1/publicKey -> 400 {}\n" + String(repeating: read, count: 3)
        kms.expect(script, fails: .protocolViolation, "CRC32C") { try backend.key(withID: "web/1") }
    }

    @Test func aDamagedPublicKeyOrSignatureIsRejected() throws {
        try expectIntegrity(googlePublicKey(1), [("$web/1", "$web/2"), ("Crc32c\":\"", "Crc32c\":\"1")]) {
            try backend.key(withID: "web/1")
        }
        let exchange = signing(1, "sha256", filler(32))
        let sign = { try backend.signature(.ecdsa(.sha256), by: "web/1") }
        let otherRing = "projects/p/locations/l/keyRings/other/cryptoKeys/web/cryptoKeyVersions"
        try expectIntegrity(
            exchange, [("$web/1", "$web/2"), ("$web", otherRing), ("$sum", "1"), ("true", "false")], sign)
        let damagedRequest = exchange.split(separator: " -> ")[0] + #" -> 400 {"error":{"message":"wrong checksum"}}"#
        try kms.expect(damagedRequest + "\n" + exchange, sign)
    }

    @Test func decryptionUsesTheKeysHashAndRejectsDamage() throws {
        let exchange = """
            POST /v1/$web/1:asymmetricDecrypt {"ciphertext":"AQID","ciphertextCrc32c":\(checksum([1, 2, 3]))}
                -> 200 {"plaintext":$digits,"plaintextCrc32c":$sum,"verifiedCiphertextCrc32c":true}
            """
        let decrypt = { try backend.plaintext(.oaep(hash: .sha256, mgf: .sha256), by: "web/1") }
        try kms.expect(googlePublicKey(1, "RSA_DECRYPT_OAEP_2048_SHA256") + exchange, returns: "123456789", decrypt)
        try expectIntegrity(exchange, [("$sum", "1"), ("true", "false")], decrypt)
        kms.expect("", fails: .invalid, "allows only") {
            try backend.plaintext(.oaep(hash: .sha1, mgf: .sha1), by: "web/1")
        }
        kms.expect("", fails: .unsupported, "lacks") {
            try backend.plaintext(.oaep(hash: .sha256, mgf: .sha256), label: [1], by: "web/1")
        }
    }

    @Test func aMACUsesTheKeysHashAndRejectsDamage() throws {
        let key = KeyID("web/1")
        let read =
            "GET /v1/$web/1/publicKey -> $denied\nGET /v1/$web/1 -> 200 " + googleVersion(1, "ENABLED", "HMAC_SHA256")
        kms.expect(read, fails: .invalid, "allows only") {
            try backend.mac(digits, with: .hmac(.sha1), key: key, deadline: soon)
        }
        let sign = """
            POST /v1/$web/1:macSign {"data":$digits,"dataCrc32c":$sum}
                -> 200 {"name":"$web/1","mac":$digits,"macCrc32c":$sum,"verifiedDataCrc32c":true}
            """
        try expectIntegrity(sign, [("$web/1", "$web/2"), ("$sum", "1"), ("true", "false")]) {
            try backend.mac(digits, with: .hmac(.sha256), key: key, deadline: soon)
        }
        let mismatch = """
            POST /v1/$web/1:macVerify {"data":$digits,"dataCrc32c":$sum,"mac":$digits,"macCrc32c":$sum}
                -> 200 {"name":"$web/1","verifiedDataCrc32c":true,"verifiedMacCrc32c":true
            """
        let match = mismatch + #","success":true,"verifiedSuccessIntegrity":true}"#
        let verify = { try backend.verifyMAC(digits, of: digits, with: .hmac(.sha256), key: key, deadline: soon) }
        try kms.expect(mismatch + "}", returns: false, verify)
        try kms.expect(match, returns: true, verify)
        try expectIntegrity(
            match, [("$web/1", "$web/2"), ("Integrity", "X"), ("DataCrc", "X"), ("MacCrc", "X")], verify)
    }

    @Test func refusalsAndOutagesAreToldApart() throws {
        try kms.expect(googlePublicKey(1, "EC_SIGN_ED25519")) { try backend.key(withID: "web/1") }
        let cases: [(String, BackendError.Kind, BackendError.Cause?, String)] = [
            ("$disabled", .forbidden, .keyDisabled, "kmsctl key enable"),
            ("$denied", .forbidden, nil, "PERMISSION_DENIED"),
            (#"400 {"error":{"status":"FAILED_PRECONDITION"}}"#, .forbidden, .keyState, "versions list"),
            (#"403 {"error":{"details":[{"reason":"SERVICE_DISABLED"}]}}"#, .forbidden, .accessRule, "Enable the API"),
            (#"429 {"error":{"status":"RESOURCE_EXHAUSTED"}}"#, .throttled, nil, "quota"),
            ("503", .unavailable, nil, "503"),
            (#"400 {"error":{"message":"bad canary message"}}"#, .invalid, nil, "not shown"),
        ]
        for (response, kind, cause, words) in cases {
            let script = #"POST /v1/$web/1:asymmetricSign {"data":"*","dataCrc32c":"*"} -> "# + response
            let error = kms.expect(script, fails: kind, words) {
                try backend.signature(.eddsa, by: "web/1", over: Array("canary message".utf8))
            }
            #expect(error?.cause == cause)
        }
        let rules = try kms.slot(Transcript.googleSlot).transportRules
        #expect([#"{"error":{}}"#, "<html>"].map { rules.originOf?(answer(403, $0)) } == [.kms, .otherServer])
        #expect(rules.retriesInternalErrors)
    }
}
