// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSServing
import OpenSSLCrypto

/// All sites of one NGINX. Each reader in this folder adds those of one form.
package struct Inventory {
    /// The sites that NGINX serves, or should serve.
    package private(set) var sites: [InstalledSite] = []

    package let uses: CertificateUses
    package let nginx: LocalNginx
    package let list: SiteList
    /// Each `ssl_certificate_key` line, with the names of the blocks that use it.
    private(set) var keyLines: [SiteList.Edit.Line: (directive: NginxDirective, names: [String])] = [:]
    private var files: Set<String> = []
    private let downloads: ChainDownloads = ChainDownloads()

    package init(_ nginx: LocalNginx) throws { try self.init(nginx, SiteList(nginx)) }

    package init(_ nginx: LocalNginx, _ list: SiteList) throws {
        self.nginx = nginx
        self.list = list
        uses = CertificateUses(nginx.configuration)
        for block in uses.sites.map({ nginx.configuration.blocks[$0.block] }) {
            for directive in nginx.configuration.directives("ssl_certificate_key", in: block) {
                let line = SiteList.Edit.Line(
                    file: directive.file.realPath, directive: directive.name, ordinal: directive.ordinal)
                keyLines[line, default: (directive, [])].names += block.serverNames
            }
        }
        add(adoptedSites(list))
        add(try Self.containerSites())
        add(configuredSites(list))
        add(upstreamSites(list))
        add(vanishedSites(list))

    }

    /// Without the joined sites that have lost their `server` blocks.
    package var sitesInUse: [InstalledSite] { sites.filter { !$0.isJoined || uses.keyFiles.contains($0.keyFile) } }

    /// Whether a TLS block has one of the chain's names.
    func hasBlock(for chain: CertificateChain) -> Bool {
        let names = chain.names
        return uses.sites.contains { $0.acceptsTLS && $0.names.overlap(names) }
    }

    /// The certificates that a command means by this name.
    package func sites(named name: String) throws -> [InstalledSite] { try sites.certificates(named: name) }

    package func has(_ certificateFile: String) -> Bool { files.contains(certificateFile) }

    private mutating func add(_ found: [InstalledSite]) {
        for var site in found {
            let hosts = uses.sites(using: site.certificateFile).flatMap {
                nginx.configuration.blocks[$0.block].serverNames
            }
            site.hosts = (hosts + site.hosts).unique
            site.store?.downloads = downloads
            sites.append(site)
            files.insert(site.certificateFile)
        }
    }

}

extension NginxConfiguration.Block {
    /// Its server names as `--site` takes them, without the placeholders of a default server.
    package var serverNames: [String] {
        let names = (directives["server_name"] ?? []).joined().map { String($0.lowercased().trimmingPrefix(".")) }
        return names.filter { !["", "_"].contains($0) }
    }
}
