// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials
import KMSSupport
import OpenSSLCrypto

/// How NGINX reaches the key of an `ssl_certificate_key` line, which decides whether its signatures can pause.
enum NginxKey: CaseIterable {
    /// A key reference with the public key.
    case reference
    /// A key reference that has only the name, as older versions of kmsctl wrote it.
    case nameReference
    /// `engine:` or `store:` with the engine or provider of kms-pkcs11.
    case ownName
    /// A PKCS #1 or SEC 1 key while the provider is active: either a real key or the reference of a hardware module.
    case keyFile
    case variable
    /// libp11's engine or pkcs11-provider.
    case otherLoader
    /// A key reference, but nothing in this environment loads a provider that reads it.
    case unloadedReference
    case unreadable

    /// What loads keys for NGINX, by nginx.conf and by the openssl.cnf of this environment.
    struct Loaders {
        private let openSSL = OpenSSLConfiguration.defaultPath.flatMap { try? OpenSSLConfiguration(path: $0) }
        private(set) var hasOwnProvider = false

        init(_ nginx: NginxConfiguration) {
            let engines = nginx.values(of: "ssl_engine") + (openSSL?.loaded("engines").map(\.name) ?? [])
            hasOwnProvider = openSSL.flatMap(OwnProvider.init) != nil || engines.contains(where: isOwn)
        }

        var hasOtherProvider: Bool { openSSL?.loaded("providers").contains { $0.name == "pkcs11" } ?? false }

        func isOwn(engine id: String) -> Bool {
            let section = openSSL?.loaded("engines").first { name, section in
                name == id || openSSL?.value("engine_id", in: section) == id
            }?.section
            let path = section.flatMap { openSSL?.value("dynamic_path", in: $0) }
            return OwnProvider.isOwn(path ?? "\(OwnProvider.Folder.engine.path ?? "")/\(id).so")
        }
    }

    /// Returns nil for a key that is not in a KMS.
    init?(_ value: String, in nginx: NginxConfiguration, loaders: Loaders) {
        let parts = value.split(separator: ":", maxSplits: 2).map(String.init)
        switch parts.first {
        case "engine" where parts.count == 3:
            guard loaders.isOwn(engine: parts[1]) || parts[1] == "pkcs11" else { return nil }
            self = loaders.isOwn(engine: parts[1]) ? .ownName : .otherLoader
        case "store" where parts.count == 3:
            guard parts[1] == "kms" || parts[1] == "pkcs11" else { return nil }
            self = parts[1] == "kms" ? .ownName : .otherLoader
        case "data": return nil
        default:
            guard let kind = value.contains("$") ? .variable : Self.kind(ofFile: nginx.resolve(value)) else {
                return nil
            }
            if loaders.hasOwnProvider {
                self = kind
            } else if kind == .reference || kind == .nameReference {
                self = loaders.hasOtherProvider ? .otherLoader : .unloadedReference
            } else {
                return nil
            }
        }
    }

    /// Returns nil for a private key in PKCS #8. The bytes of the file are zeroed.
    private static func kind(ofFile path: String) -> NginxKey? {
        guard var file = try? GivenFile(path: path) else { return .unreadable }
        return Secret(copying: &file.bytes).withBytes { bytes -> NginxKey? in
            let lines = bytes.split(separator: UInt8(ascii: "\n"))
            func has(_ label: String) -> Bool { lines.contains { $0.starts(with: "-----END \(label)-----".utf8) } }
            let block = lines.drop { !$0.starts(with: "-----BEGIN PKCS#11 PROVIDER URI-----".utf8) }
            guard !block.isEmpty, has("PKCS#11 PROVIDER URI") else {
                if has("PRIVATE KEY") || has("ENCRYPTED PRIVATE KEY") { return nil }
                return has("RSA PRIVATE KEY") || has("EC PRIVATE KEY") ? .keyFile : .unreadable
            }
            let base64 = block.dropFirst().prefix { $0.first != UInt8(ascii: "-") }.joined()
            let der = Data(base64Encoded: Data(base64), options: .ignoreUnknownCharacters) ?? Data()
            return String(decoding: der, as: UTF8.self).contains("?x-public-key=") ? .reference : .nameReference
        }
    }
}
