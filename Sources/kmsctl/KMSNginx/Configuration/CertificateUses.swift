// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSSupport

/// The certificate and key files of an NGINX configuration, indexed once for all sites.
package final class CertificateUses {
    package let configuration: NginxConfiguration
    package let sites: [NginxSite]
    /// The real paths of the certificates of servers and of upstream connections.
    package let files: Set<String>
    /// Whether a variable or a script selects certificates.
    package let isDynamic: Bool
    package private(set) lazy var keyFiles: Set<String> = Set(
        configuration.keys.map { configuration.resolve($0).realPath })
    private lazy var loaded: LoadedState? = LoadedState(configuration)
    private var users: [String: [NginxSite]] = [:]

    package init(_ nginx: NginxConfiguration) {
        configuration = nginx
        sites = nginx.sites
        files = Set(nginx.certificates.map { nginx.resolve($0).realPath })
        isDynamic =
            nginx.certificates.contains { $0.contains("$") }
            || ["block", "file"].contains { !nginx.arguments(of: "ssl_certificate_by_lua_" + $0).isEmpty }
        for site in sites {
            for file in site.certificates { users[file.realPath, default: []].append(site) }
        }
    }

    package func contains(_ file: String) -> Bool { files.contains(file.realPath) }

    package func sites(using file: String) -> [NginxSite] { users[file.realPath] ?? [] }

    /// Whether a block with this certificate names a key in the KMS that the running NGINX has not loaded.
    package func awaitsReload(_ file: String) -> Bool {
        sites(using: file).contains { loaded?.lacksKey(of: $0) == true }
    }
}
