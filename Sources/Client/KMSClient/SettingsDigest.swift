// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import KMSSupport
package import OpenSSLCrypto

/// The SHA-256 digest of the configuration file. A program reads that file once, so a change needs a restart.
package struct SettingsDigest: Sendable {
    package private(set) var path: String?
    /// All zero if there is no file.
    package private(set) var bytes = [UInt8](repeating: 0, count: 32)

    init() {}

    init(of file: GivenFile, in context: LibraryContext?) {
        path = file.path
        if let context, let digest = try? Digest.hash(file.bytes, .sha256, in: context) { bytes = digest }
    }

    /// Reads the file again.
    package func current(in context: LibraryContext) -> SettingsDigest {
        guard let path, var file = try? GivenFile(path: path) else { return SettingsDigest() }
        defer { file.bytes.withUnsafeMutableBytes { Secret.wipe($0) } }
        return SettingsDigest(of: file, in: context)
    }
}
