// SPDX-License-Identifier: Apache-2.0

/// DigestInfo (RFC 8017 section 9.2, note 1): the DER prefix that names a hash, followed by the digest.
package enum DigestInfo {
    /// Accepts only the encoding that a KMS produces. With another one, such as absent instead of NULL parameters, the
    /// KMS would sign other bytes than the host gave.
    package static func split(_ block: [UInt8]) -> (hash: HashAlgorithm, digest: [UInt8])? {
        let hash = HashAlgorithm.allCases.first { hash in
            // The length rules most hashes out without an allocation.
            block.count - hash.length == (hash == .ssl3 ? 0 : hash == .sha1 ? 15 : 19)
                && block.starts(with: prefix(hash))
        }
        return hash.map { ($0, Array(block.suffix($0.length))) }
    }

    package static func prefix(_ hash: HashAlgorithm) -> [UInt8] {
        // NIST's hashes differ in the last arc of 2.16.840.1.101.3.4.2 and in the lengths.
        func nist(_ arc: UInt8) -> [UInt8] {
            let length = UInt8(clamping: hash.length)
            return [
                0x30, 0x11 + length, 0x30, 0x0D, 0x06, 0x09, 0x60, 0x86, 0x48, 1, 0x65, 3, 4, 2, arc, 5, 0, 4, length,
            ]
        }
        return switch hash {
        case .sha1: [0x30, 0x21, 0x30, 0x09, 0x06, 0x05, 0x2B, 0x0E, 0x03, 0x02, 0x1A, 0x05, 0x00, 0x04, 0x14]
        case .sha224: nist(4)
        case .sha256: nist(1)
        case .sha384: nist(2)
        case .sha512: nist(3)
        case .sha3_224: nist(7)
        case .sha3_256: nist(8)
        case .sha3_384: nist(9)
        case .sha3_512: nist(10)
        // TLS 1.0 and 1.1 sign MD5 ‖ SHA-1 without DigestInfo.
        case .ssl3: []
        }
    }
}
