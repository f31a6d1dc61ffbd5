// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import OpenSSLCrypto

/// What loads keys for NGINX, by nginx.conf and by the openssl.cnf of this environment.
package struct KeyLoaders {
    private let openSSL: OpenSSLConfiguration? = OpenSSLConfiguration.defaultPath.flatMap {
        try? OpenSSLConfiguration(path: $0)
    }
    package private(set) var hasOwnProvider: Bool = false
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
    package var isExcludedByFIPS: Bool {
        openSSL?.requiresFIPS == true && openSSL.flatMap(OwnProvider.init)?.assumesFIPS != true
    }

    var hasNoEngine: Bool { openSSL?.loaded("engines").isEmpty ?? true }

    var hasOtherProvider: Bool { openSSL?.loaded("providers").contains { $0.name == "pkcs11" } ?? false }

    package func isOwn(engine id: String) -> Bool {
        let section = openSSL?.loaded("engines").first { name, section in
            name == id || openSSL?.value("engine_id", in: section) == id
        }?.section
        if id == "pkcs11", section == nil, offersEngine { return true }
        let path = section.flatMap { openSSL?.value("dynamic_path", in: $0) }
        return OwnProvider.isOwn(path ?? "\(OwnProvider.Folder.engine.path ?? "")/\(id).so")
    }
}
