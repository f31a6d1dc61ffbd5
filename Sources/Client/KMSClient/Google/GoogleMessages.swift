// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import KMSModel

// Google omits fields that are false, 0 or empty.

/// A key, a key version or an import job.
struct GoogleResource: Decodable {
    struct WrappingKey: Decodable { var pem: String }

    var name: String
    var purpose: String?
    var state: String?
    var algorithm: String?
    var importFailureReason: String?
    var generationFailureReason: String?
    var publicKey: WrappingKey?
}

struct GoogleList: Decodable {
    var cryptoKeys: [GoogleResource]?
    var cryptoKeyVersions: [GoogleResource]?
    var nextPageToken: String?
}

/// The response to an operation with a key version.
struct GoogleResult: Decodable {
    struct RawKey: Decodable {
        var data: Data?
        var crc32cChecksum: IntegerField?
    }

    var name: String?
    var publicKey: RawKey?
    var algorithm: String?
    var pem: String?
    var pemCrc32c: IntegerField?
    var signature: Data?
    var signatureCrc32c: IntegerField?
    var plaintext: SecretField?
    var plaintextCrc32c: IntegerField?
    var mac: Data?
    var macCrc32c: IntegerField?
    var success: Bool?
    var verifiedDigestCrc32c: Bool?
    var verifiedDataCrc32c: Bool?
    var verifiedCiphertextCrc32c: Bool?
    var verifiedMacCrc32c: Bool?
    var verifiedSuccessIntegrity: Bool?
}

/// Castagnoli's checksum (RFC 3720 section 12.1), which neither OpenSSL nor zlib has. It uses no table, because it also
/// reads plaintexts.
enum CRC32C {
    static func of(_ bytes: some Sequence<UInt8>) -> Int64 {
        var sum: UInt32 = .max
        for byte in bytes {
            sum ^= UInt32(byte)
            for _ in 0..<8 { sum = (sum >> 1) ^ (0x82F6_3B78 * (sum & 1)) }
        }
        return Int64(~sum)
    }

    /// Returns the bytes if they have this checksum.
    static func checked(_ bytes: (some Sequence<UInt8>)?, _ checksum: IntegerField?) -> [UInt8]? {
        bytes.flatMap { of($0) == checksum?.value ? Array($0) : nil }
    }
}

extension JSONText {
    mutating func add(_ name: StaticString, _ bytes: [UInt8], checksum: StaticString) {
        add(name, base64: bytes)
        add(checksum, String(CRC32C.of(bytes)))
    }
}
