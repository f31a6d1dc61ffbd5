// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A key reference that doctor compares with the keys in the KMS.
struct ReferenceFile {
    let path: String
    let token: String?
    /// The label, or else the id as text.
    let name: String
    /// OpenSSL needs the BEGIN line unindented and on a line of its own. kmsctl is more tolerant.
    let isReadableByOpenSSL: Bool
    let publicKey: [UInt8]?
    /// Why this OpenSSL cannot load the key; nil if it can.
    let obstacle: String?

    /// Other steps report unreadable files.
    init?(path: String) {
        guard case .reference(let uri, let isReadable)? = try? KeyFiles.kind(of: path) else { return nil }
        let parsed = ReferenceURI(uri)
        guard let name = parsed.name else { return nil }
        (self.path, self.name, token, publicKey) = (path, name, parsed.token, parsed.publicKey)
        obstacle = publicKey.flatMap { try? PublicKey(subjectPublicKeyInfo: $0, in: ToolContext.get()) }?.obstacle
        isReadableByOpenSSL = isReadable
    }

    /// As the provider finds it: by the public key, under whatever name.
    func names(_ key: KeyDescription) -> Bool {
        !key.isPublicOnly && key.type != .certificate && (publicKey.map { $0 == key.publicKey } ?? hasName(of: key))
    }

    func hasName(of key: KeyDescription) -> Bool {
        key.label == Array(name.utf8) || key.attributes["id"].map { String(decoding: $0, as: UTF8.self) } == name
    }
}
