// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSModel
import KMSSupport
import OpenSSLCrypto

extension [UInt8] {
    /// The digest in hexadecimal.
    package var sha256: String {
        get throws {
            String(decoding: Hex.encode(try Digest.hash(self, .sha256, in: ToolContext.get())), as: UTF8.self)
        }
    }
}
