// SPDX-License-Identifier: Apache-2.0
import KMSModel
import KMSStore
import KMSSupport
import OpenSSLCrypto
import Testing

/// OpenSSL judges Nettle's signatures.
struct P384SignerTests {
    private let context: LibraryContext

    init() throws { context = try ProcessContext.get() }

    private func key(_ scalar: [UInt8]) throws -> PrivateKey {
        try PrivateKey(.ec(curve: .nistP384, scalar: Secret(scalar)), in: context)
    }

    @Test(arguments: [HashAlgorithm.sha1, .sha256, .sha384, .sha512])
    func openSSLAcceptsEachSignature(hash: HashAlgorithm) throws {
        var chance = SimulatedMachine.Chance(state: UInt64(hash.length))
        func bytes(_ count: Int) -> [UInt8] { (0..<count).map { _ in .random(in: 0...255, using: &chance) } }
        // Short scalars have leading zeros, and the largest digest exceeds the curve's order.
        for scalar in [[1], bytes(47)] + (0..<6).map({ _ in bytes(48) }) {
            let key = try key(scalar)
            let signer = try #require(try P384Signer(key))
            let judge = try PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: context)
            let extremes = [UInt8.min, .max].map { [UInt8](repeating: $0, count: hash.length) }
            for digest in extremes + (0..<14).map({ _ in bytes(hash.length) }) {
                let signature = try signer.sign(digest, randomness: bytes(32))
                #expect(try judge.verify(digest, signature: signature, algorithm: .ecdsa(hash)))
            }
        }
    }

    /// The first half of a signature follows from the nonce alone.
    @Test func theNonceDependsOnKeyDigestAndRandomness() throws {
        func r(key scalar: UInt8 = 1, digest: UInt8 = 1, randomness: UInt8 = 1) throws -> ArraySlice<UInt8> {
            let signer = try #require(try P384Signer(key([scalar])))
            let signature = try signer.sign(
                [UInt8](repeating: digest, count: 48), randomness: [UInt8](repeating: randomness, count: 32))
            return try ECDSASignature.fixedWidth(der: signature, width: 48).prefix(48)
        }
        #expect(try Set([r(), r(), r(key: 2), r(digest: 2), r(randomness: 2)]).count == 4)
    }

    @Test func eachRequestHasFreshRandomness() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            _ = try await kms.key(#"{"name":"k","obj_type":"EC","elliptic_curve":"NistP384"}"#, app)
            let body = #"{"key":{"name":"k"},"hash_alg":"SHA384","data":"AAAA"}"#
            let first = try await kms.post("sign", body, app).expect(200).text
            #expect(try await kms.post("sign", body, app).expect(200).text != first)
        }
    }

    @Test func otherCurvesStayWithOpenSSL() throws {
        #expect(try P384Signer(PrivateKey.generateEC(.nistP256, in: context)) == nil)
    }
}
