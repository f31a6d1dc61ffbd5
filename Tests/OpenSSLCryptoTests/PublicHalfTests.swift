import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

@Suite("The public half of a private key")
struct PublicHalfTests {
    let context: LibraryContext

    init() throws { context = try TestContext.get() }

    @Test("it is computed as OpenSSL has it", arguments: EllipticCurve.allCases)
    func curves(curve: EllipticCurve) throws {
        for _ in 0..<20 {
            let key = try PrivateKey.generateEC(curve, in: context)
            let found = ECPublicHalf.of(try key.der(), on: curve, in: context)
            #expect(try found == (curve.family == .weierstrass ? key.subjectPublicKeyInfo() : nil))
        }
    }

    @Test("other keys and what is none have none")
    func others() throws {
        let key = try PrivateKey.generateEC(.nistP256, in: context).der()
        #expect(ECPublicHalf.of(key, on: .secP256K1, in: context) == nil)
        #expect(ECPublicHalf.of(key, on: .nistP384, in: context) == nil)
        let rsa = try PrivateKey.generateRSA(bits: 2048, exponent: 65_537, in: context).der()
        #expect(ECPublicHalf.of(rsa, on: .nistP256, in: context) == nil)
        var generator = SystemRandomNumberGenerator()
        for _ in 0..<300 {
            var bytes = key.withBytes { Array($0) }
            bytes[Int.random(in: bytes.indices, using: &generator)] = .random(in: 0...255, using: &generator)
            bytes.removeLast(Int.random(in: 0...2, using: &generator))
            _ = ECPublicHalf.of(Secret(bytes), on: .nistP256, in: context)
        }
    }
}
