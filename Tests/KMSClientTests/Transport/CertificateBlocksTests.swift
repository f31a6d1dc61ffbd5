// SPDX-License-Identifier: Apache-2.0
import KMSModel
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct CertificateBlocksTests {
    @Test func everyDamagedTextIsReadAsOpenSSLReadsIt() throws {
        let blocks = try (1...2).map { try TestCA("CA \($0)").certificate.pem() }
        let text = Array("# A comment\n\n".utf8) + blocks.joined()
        #expect(CertificateBlocks.all(in: text)?.compactMap(\.self).count == 2)
        for index in text.indices {
            for replacement in ["", "\n", "\r\n", "=", "-", " ", "#", ":", "A", "\0"] {
                var damaged = text
                damaged.replaceSubrange(index...index, with: replacement.utf8)
                let expected = damaged.withUnsafeBytes { CertificateBlocks.readByOpenSSL($0, limit: 10) }
                try #require(
                    CertificateBlocks.all(in: damaged) == expected, "\(replacement.debugDescription) at \(index)")
            }
        }
    }
}
