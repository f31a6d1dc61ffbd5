// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSNginx
import OpenSSLCrypto

/// How NGINX reaches the key of an `ssl_certificate_key` line, which decides whether its signatures can pause.
enum NginxKey: CaseIterable {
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
    var needsKMS: Bool { ![.privateKey, .encrypted, .unloadedHSMReference].contains(self) }

    var isOwnFile: Bool { [.reference, .nameReference, .hsmReference].contains(self) }

    /// What loads keys for NGINX, by nginx.conf and by the openssl.cnf of this environment.
    struct Loaders {
        private let openSSL = OpenSSLConfiguration.defaultPath.flatMap { try? OpenSSLConfiguration(path: $0) }
        private(set) var hasOwnProvider = false
        /// Whether our engine answers to `pkcs11`, unless openssl.cnf has an engine of that name.
        private var offersEngine: Bool = false

        init(_ nginx: NginxConfiguration, hasModule: Bool) {
            let engines = nginx.values(of: "ssl_engine") + (openSSL?.loaded("engines").map(\.name) ?? [])
            // The NGINX module leaves key references to pkcs11-provider if that is active.
            let isLoadedByModule = hasModule && !hasOtherProvider && OwnProvider.isInstalled
            let isLoadedByNginx = isLoadedByModule || !nginx.kmsProviders.isEmpty
            // NGINX then has an openssl.cnf that this process does not see, most likely for libp11.
            let hasUnseenSettings =
                nginx.values(of: "env").contains("OPENSSL_CONF") && Environment.value("OPENSSL_CONF") == nil
            offersEngine = isLoadedByNginx && !hasUnseenSettings && !nginx.values(of: "ssl_engine").contains("pkcs11")
            hasOwnProvider =
                isLoadedByNginx || openSSL.flatMap(OwnProvider.init) != nil || engines.contains(where: isOwn)
        }

        /// Whether FIPS mode keeps OpenSSL from using the kms-pkcs11 provider.
        var isExcludedByFIPS: Bool {
            openSSL?.requiresFIPS == true && openSSL.flatMap(OwnProvider.init)?.assumesFIPS != true
        }

        var hasNoEngine: Bool { openSSL?.loaded("engines").isEmpty ?? true }

        var hasOtherProvider: Bool { openSSL?.loaded("providers").contains { $0.name == "pkcs11" } ?? false }

        func isOwn(engine id: String) -> Bool {
            let section = openSSL?.loaded("engines").first { name, section in
                name == id || openSSL?.value("engine_id", in: section) == id
            }?.section
            if id == "pkcs11", section == nil, offersEngine { return true }
            let path = section.flatMap { openSSL?.value("dynamic_path", in: $0) }
            return OwnProvider.isOwn(path ?? "\(OwnProvider.Folder.engine.path ?? "")/\(id).so")
        }
    }

    /// Returns nil for a key that is neither in a KMS nor in a file that doctor can check.
    init?(_ value: String, in nginx: NginxConfiguration, loaders: Loaders) {
        // libp11 gets such a URI first, because it may be another token's.
        if loaders.hasNoEngine, value.hasPrefix("engine:pkcs11:"),
            value.contains("pin-value=") || value.contains("pin-source=")
        {
            self = .otherLoader
            return
        }
        guard let kind = Self.kind(of: KeySource(value, in: nginx, read: KeyFiles.kind), loaders) else { return nil }
        self = kind
    }

    private static func kind(of source: KeySource, _ loaders: Loaders) -> NginxKey? {
        switch source {
        case .engine(let id): loaders.isOwn(engine: id) ? .ownName : id == "pkcs11" ? .otherLoader : nil
        case .store(let scheme): scheme == "kms" ? .ownName : scheme == "pkcs11" ? .otherLoader : nil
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
}
