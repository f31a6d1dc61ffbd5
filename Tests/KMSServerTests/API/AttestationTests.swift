// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import KMSServer
import KMSStore
import OpenSSLCrypto
import Testing

@Suite("Key attestation")
struct AttestationTests {
    @Test("the CA certifies a private key for a year, not for TLS, and without what clients wrote")
    func statement() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let context = kms.core.engine.context
            func attest(_ name: String) async throws -> TestKMS.Answer {
                try await kms.post("keys/key_attestation", #"{"key":{"name":"\#(name)"}}"#, app)
            }
            let fields = #""elliptic_curve":"NistP256","description":"claim","custom_metadata":{"a":"claim"}"#
            let key = try await kms.key(#"{"name":"k","obj_type":"EC",\#(fields)}"#, app)
            let kid = try #require(key.kid)
            let answer = try await attest("k").json(KeyAttestationResponse.self)
            let issued = try Certificate(der: Array(answer.attestationStatement.statement), in: context)
            let ca = try Certificate(der: Array(#require(answer.authorityChain.first)), in: context)
            #expect(try issued.isIssued(by: ca, in: context) && !issued.isAuthority)
            #expect(Data(issued.subjectPublicKeyInfo) == key.pubKey)
            #expect(try issued.validity(in: context).count == 31_536_061)
            // The key usage is nonRepudiation alone.
            #expect(issued.der.firstRange(of: bytes("040403020640")) != nil)
            let text = String(decoding: issued.der, as: UTF8.self)
            let tail = try #require(text.split(separator: "base64,").last).utf8.prefix { (43...122).contains($0) }
            let encoded = try #require(Data(base64Encoded: Data(tail.prefix(tail.count / 4 * 4))))
            let json = String(decoding: encoded, as: UTF8.self)
            #expect(text.contains("urn:uuid:" + kid) && json.contains("key_ops") && !json.contains("claim"))

            let half = base64(issued.subjectPublicKeyInfo)
            _ = try await kms.key(#"{"name":"public","obj_type":"EC","value":"\#(half)"}"#, app, imported: true)
            try await attest("public").expect(400, "with a private key")
            try await kms.post("keys/\(kid)/destroy", "", app).expect(204)
            #expect(try await (400..<500).contains(attest("k").status))
        }
    }
}
