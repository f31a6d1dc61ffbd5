// SPDX-License-Identifier: Apache-2.0
import COpenSSL
import KMSModel
import OpenSSLCrypto
import TestSupport
import Testing

/// RSA and EC keys are read without OpenSSL's generic decoders, which these tests use as the judge.
struct PublicKeyReadingTests {
    private let context: LibraryContext

    init() throws { context = try TestContext.get() }

    private func samples() throws -> [[UInt8]] {
        let rsa =
            hex("30820122 300d06092a864886f70d0101010500 0382010f00 3082010a 0282010100")
            + [UInt8](repeating: 0xC5, count: 256) + hex("0203010001")
        return try [rsa]
            + EllipticCurve.allCases.map { try PrivateKey.generateEC($0, in: context).subjectPublicKeyInfo() }
    }

    private func asOpenSSLReads(_ der: [UInt8]) -> [UInt8]? {
        context.asDefault {
            der.withUnsafeBufferPointer { buffer in
                var next = buffer.baseAddress
                guard let key = d2i_PUBKEY_ex(nil, &next, buffer.count, context.pointer, nil) else { return nil }
                defer { EVP_PKEY_free(key) }
                guard next == buffer.baseAddress.map({ $0 + buffer.count }) else { return nil }
                EVP_PKEY_set_utf8_string_param(key, OSSL_PKEY_PARAM_EC_POINT_CONVERSION_FORMAT, "uncompressed")
                var encoded: UnsafeMutablePointer<UInt8>?
                let count = Int(i2d_PUBKEY(key, &encoded))
                defer { CRYPTO_free(encoded, nil, 0) }
                return count > 0 ? Array(UnsafeBufferPointer(start: encoded, count: count)) : nil
            }
        }
    }

    @Test func eachChangedByteHasTheResultOfTheDecoders() throws {
        for sample in try samples() {
            #expect(try PublicKey(subjectPublicKeyInfo: sample, in: context).subjectPublicKeyInfo() == sample)
            var variants = [sample + [0], Array(sample.dropLast())]
            for index in sample.indices where index < 34 || index >= sample.count - 6 {
                for mask: UInt8 in [0x01, 0x80] {
                    variants.append(sample)
                    variants[variants.count - 1][index] ^= mask
                }
            }
            for der in variants {
                let read = try? PublicKey(subjectPublicKeyInfo: der, in: context).subjectPublicKeyInfo()
                #expect(read == asOpenSSLReads(der), "\(der)")
            }
        }
    }

    @Test func onlyAPublicKeyIsReadFromPEM() throws {
        let key = try PrivateKey.generateEC(.nistP256, in: context)
        let der = try key.subjectPublicKeyInfo()
        #expect(try PublicKey.subjectPublicKeyInfo(pem: PublicKey.pem(subjectPublicKeyInfo: der), in: context) == der)
        for text in ["", "text", try key.pem().text, try PublicKey.pem(subjectPublicKeyInfo: [1, 2, 3])] {
            #expect(throws: CryptoError.self) { try PublicKey.subjectPublicKeyInfo(pem: text, in: context) }
        }
    }
}
