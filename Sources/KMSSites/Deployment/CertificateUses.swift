// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSNginx
import KMSSupport

/// The certificate files of an NGINX configuration, indexed once for all sites.
struct CertificateUses {
    let configuration: NginxConfiguration
    let sites: [NginxSite]
    private var users: [String: [NginxSite]] = [:]
    private let files: Set<String>
    /// Whether a variable or a script selects certificates.
    let isDynamic: Bool

    init(_ nginx: NginxConfiguration) {
        (configuration, sites) = (nginx, nginx.sites)
        files = Set(nginx.certificates.map { nginx.resolve($0).realPath })
        isDynamic =
            nginx.certificates.contains { $0.contains("$") }
            || ["block", "file"].contains { !nginx.arguments(of: "ssl_certificate_by_lua_" + $0).isEmpty }
        for site in sites {
            for file in site.certificates { users[file.realPath, default: []].append(site) }
        }
    }

    func contains(_ file: String) -> Bool { files.contains(file.realPath) }

    func sites(using file: String) -> [NginxSite] { users[file.realPath] ?? [] }
}

extension String {
    /// This path without symbolic links, if it exists.
    var realPath: String { Path.resolved(self) ?? self }
}
