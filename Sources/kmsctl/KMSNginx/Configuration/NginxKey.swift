// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin

/// The argument of a key line, and how NGINX reaches that key. That decides whether its signatures can pause.
package struct NginxKey {
    package enum Kind: CaseIterable {
        /// A key reference with the public key.
        case reference
        /// A key reference that has only the name, as older versions of kmsctl wrote it.
        case nameReference
        /// `engine:` or `store:` with the engine or provider of kms-pkcs11.
        case ownName
        case hsmReference
        case variable
        /// libp11's engine or pkcs11-provider.
        case otherLoader
        /// A key reference, but nothing in this environment loads a provider that reads it.
        case unloadedReference
        /// An HSM's key reference that OpenSSL takes for a private key, because the provider is not loaded.
        case unloadedHSMReference
        case privateKey
        case encrypted
        case unreadable

        /// Whether the key shows that this NGINX is meant to use a KMS.
        package var needsKMS: Bool { ![.privateKey, .encrypted, .unloadedHSMReference].contains(self) }

        package var isOwnFile: Bool { [.reference, .nameReference, .hsmReference].contains(self) }
    }

    package let value: String
    package let kind: Kind

    /// Returns nil for another engine's key, and for one that only NGINX can read.
    fileprivate static func kind(of source: KeySource, _ loaders: KeyLoaders) -> Kind? {
        switch source {
        case .named(let key): kind(of: key, loaders)
        case .inline(let isPrivateKey): isPrivateKey ? .privateKey : nil
        case .variable: loaders.hasOwnProvider ? .variable : nil
        case .reference where !loaders.hasOwnProvider: loaders.hasOtherProvider ? .otherLoader : .unloadedReference
        case .reference(let uri): uri.publicKey == nil ? .nameReference : .reference
        case .hsmReference: loaders.hasOwnProvider ? .hsmReference : .unloadedHSMReference
        case .privateKey: .privateKey
        case .encrypted: .encrypted
        case .unreadable: loaders.hasOwnProvider ? .unreadable : nil
        }
    }

    private static func kind(of key: EngineKey, _ loaders: KeyLoaders) -> Kind? {
        switch key.loader {
        // libp11 gets such a URI first, because it may be another token's.
        case .engine(id: "pkcs11") where key.hasPIN && loaders.hasNoEngine: .otherLoader
        case .engine(let id) where loaders.isOwn(engine: id): .ownName
        case .store(scheme: "kms"): .ownName
        case .engine(id: "pkcs11"), .store(scheme: "pkcs11"): .otherLoader
        case .engine, .store: nil
        }
    }
}

extension LocalNginx {
    package var loaders: KeyLoaders { KeyLoaders(configuration, hasModule: hasModule) }

    /// The keys of servers and of upstream connections, each once.
    package func keys(read: (String) throws -> KeyFileKind) -> [NginxKey] {
        let loaders = loaders
        return configuration.keys.compactMap { value in
            NginxKey.kind(of: KeySource(value, in: configuration, read: read), loaders).map {
                NginxKey(value: value, kind: $0)
            }
        }
    }
}
