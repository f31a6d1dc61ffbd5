// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import KMSSupport
package import OpenSSLCrypto

/// The SHA-256 digest of the configuration file. A program reads that file once, so a change needs a restart.
package struct SettingsDigest: Sendable {
    package let path: String
    /// All zero if there is no such file.
    package let bytes: [UInt8]

    package init(ofFile path: String, in context: LibraryContext) {
        var file = try? GivenFile(path: path)
        defer { file?.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        self.path = path
        bytes = file.flatMap { try? Digest.hash($0.bytes, .sha256, in: context) } ?? [UInt8](repeating: 0, count: 32)
    }
}
