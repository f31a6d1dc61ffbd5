// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
package import KMSSupport
package import OpenSSLCrypto

/// A user's TOTP secret, and which codes are still unused.
package struct SecondFactor: Sendable {
    package let secret: Secret
    /// The time step of the last accepted code. Codes up to this step are rejected.
    package private(set) var lastStep: Int64
    /// The SHA-256 hashes of the unused recovery codes.
    private var recoveryHashes: [Secret] = []

    package var recoveryCodesLeft: Int { recoveryHashes.count }

    /// Generates a secret.
    package init(at seconds: Int64, in context: LibraryContext) throws {
        var bytes = try Random.bytes(TOTP.secretLength, in: context)
        secret = Secret(copying: &bytes)
        lastStep = TOTP.step(at: seconds) - 2
    }

    /// Replaces the recovery codes with ten new ones of 80 bits each.
    package mutating func generateRecoveryCodes(in context: LibraryContext) throws -> [String] {
        let codes = try (0..<10).map { _ -> Secret in
            var bytes = try Random.bytes(10, in: context)
            return TOTP.base32(Secret(copying: &bytes))
        }
        recoveryHashes = try codes.map { try Self.hash($0, context) }
        return codes.map { code in (0..<4).map { code.text.dropFirst($0 * 4).prefix(4) }.joined(separator: "-") }
    }

    /// Returns whether the code is valid, and then marks it as used. The user's clock may be one step off.
    package mutating func consume(_ code: TypedCode, at seconds: Int64, in context: LibraryContext) throws -> Bool {
        if code.isRecoveryCode {
            guard let index = recoveryHashes.firstIndex(of: try Self.hash(code.text, context)) else { return false }
            recoveryHashes.remove(at: index)
            return true
        }
        let now = TOTP.step(at: seconds)
        let steps = try (now - 1...now + 1).filter { try TOTP.code(secret, step: $0, in: context).equals(code.text) }
        guard let step = steps.last, steps.allSatisfy({ $0 > lastStep }) else { return false }
        lastStep = step
        return true
    }

    private static func hash(_ code: Secret, _ context: LibraryContext) throws -> Secret {
        Secret(try code.withBytes { try Digest.hash($0, .sha256, in: context) })
    }

    // MARK: Encoding

    /// The last step in eight bytes, the secret, and the hashes.
    package var encoded: Secret {
        var bytes = lastStep.bigEndianBytes
        // A growing array would leave copies of the secret behind.
        bytes.reserveCapacity(Self.headerLength + 32 * recoveryHashes.count)
        for part in [secret] + recoveryHashes { part.withBytes { bytes += $0 } }
        return Secret(copying: &bytes)
    }

    package init?(encoded: Secret) {
        guard encoded.count >= Self.headerLength, (encoded.count - Self.headerLength) % 32 == 0 else { return nil }
        lastStep = encoded.withBytes { Int64(bigEndianBytes: $0.prefix(8)) }
        secret = encoded.withBytes { Secret($0[8..<Self.headerLength]) }
        recoveryHashes = stride(from: Self.headerLength, to: encoded.count, by: 32).map { start in
            encoded.withBytes { Secret($0[start..<start + 32]) }
        }
    }

    private static var headerLength: Int { 8 + TOTP.secretLength }
}
