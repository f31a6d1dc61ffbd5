// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// A key reference that doctor compares with the keys in the KMS.
struct ReferenceFile {
    let path: String
    /// False if the file may belong to another app than the one that doctor tests.
    let isStrict: Bool
    let token: String?
    /// The label, or else the id as text.
    let name: String
    /// OpenSSL needs the BEGIN line unindented and on a line of its own. kmsctl is more tolerant.
    let isReadableByOpenSSL: Bool
    let publicKey: [UInt8]?
    /// Why this OpenSSL cannot load the key; nil if it can.
    let obstacle: String?

    /// The references in `--key-file` and in NGINX's configuration. Other steps report unreadable files.
    static func all(keyFiles: [String], nginx: NginxSetup?) -> [ReferenceFile] {
        var paths = keyFiles.map { ($0, true) }
        if let nginx { paths += nginx.keys.map { (nginx.configuration.resolve($0.value), nginx.isStrict) } }
        var seen: Set<String> = []
        return paths.filter { seen.insert($0.0).inserted }.compactMap(ReferenceFile.init)
    }

    private init?(path: String, isStrict: Bool) {
        guard case .reference(let uri, let isReadable)? = try? KeyFiles.kind(of: path) else { return nil }
        let parsed = ReferenceURI(uri)
        guard let name = parsed.name else { return nil }
        (self.path, self.isStrict, self.name, token, publicKey) = (path, isStrict, name, parsed.token, parsed.publicKey)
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
