// SPDX-License-Identifier: Apache-2.0
internal import CNettle
internal import KMSModel
internal import KMSSupport
package import OpenSSLCrypto

/// ECDSA on P-384 with Nettle, which needs an eighth of OpenSSL 3.0's time.
///
/// Nettle wipes nothing. So this uses its function that works in the caller's memory, and wipes that.
package struct P384Signer: Sendable {
    /// Of a scalar, in bytes.
    private static var width: Int { 48 }

    /// Big-endian.
    private let scalar: Secret
    private let context: LibraryContext

    /// Returns nil for a key of any other type.
    package init?(_ key: PrivateKey) throws(CryptoError) {
        guard key.kind == .ec(.nistP384), case .ec(_, let scalar) = try key.components() else { return nil }
        self.scalar = scalar
        context = key.context
    }

    /// Returns the signature in DER.
    ///
    /// - Parameter randomness: fresh for each signature.
    package func sign(_ digest: [UInt8], randomness: [UInt8]) throws(CryptoError) -> [UInt8] {
        // The key and the digest count too, so that a cloned machine repeats no nonce. The curve's order is so near to
        // 2^384 that a nonce is out of range with a probability of 2^-194.
        var nonce = try MessageAuthentication.code(
            randomness + digest, .hmac(.sha384), keyType: .hmac, key: scalar, in: context)
        defer { nonce.withUnsafeMutableBytes { Secret.wipe($0) } }
        return try ECDSASignature.der(fixedWidth: sign(digest, nonce: nonce))
    }

    /// Returns r and s. A number in Nettle's limbs is little-endian, like every machine that we build for.
    private func sign(_ digest: [UInt8], nonce: [UInt8]) -> [UInt8] {
        let curve = nettle_get_secp_384r1()
        let limbs = Self.width / MemoryLayout<mp_limb_t>.size
        let memory = UnsafeMutableBufferPointer<mp_limb_t>.allocate(
            capacity: 4 * limbs + nettle_ecc_ecdsa_sign_itch(curve))
        defer {
            Secret.wipe(UnsafeMutableRawBufferPointer(memory))
            memory.deallocate()
        }
        func number(_ index: Int) -> UnsafeMutableBufferPointer<mp_limb_t> {
            UnsafeMutableBufferPointer(rebasing: memory[index * limbs..<(index + 1) * limbs])
        }
        let (key, k, r, s, scratch) = (number(0), number(1), number(2), number(3), number(4))
        var keyBytes = UnsafeMutableRawBufferPointer(key)
        scalar.withBytes { keyBytes.copyMemory(from: $0) }
        keyBytes.reverse()
        UnsafeMutableRawBufferPointer(k).copyBytes(from: nonce)
        nettle_ecc_ecdsa_sign(
            curve, key.baseAddress, k.baseAddress, digest.count, digest, r.baseAddress, s.baseAddress,
            scratch.baseAddress)
        return [r, s].flatMap { UnsafeRawBufferPointer($0).reversed() }
    }
}
