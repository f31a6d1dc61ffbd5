// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx
import OpenSSLCrypto

/// All sites of this machine. Each reader in this folder adds those of one form.
package struct Inventory {
    /// The sites that NGINX serves, or should serve.
    package private(set) var sites: [Site] = []
    /// The sites of the other programs, one for each `Service`.
    package private(set) var services: [Site] = []
    /// Why the records of further services cannot be read.
    package private(set) var damagedServices: [CommandFailure] = []
    package let uses: CertificateUses
    let nginx: LocalNginx
    /// What an adoption has written to the module's settings.
    let connection: SiteList.Connection?
    /// Whether an adoption has connected this machine, so that it belongs to a group even without a site.
    var hasServerFile: Bool { connection != nil }
    let isAdoptedWithoutModule: Bool
    let format: Int
    /// Each `ssl_certificate_key` line, with the names of the blocks that use it.
    private(set) var keyLines: [SiteList.Edit.Line: (directive: NginxDirective, names: [String])] = [:]
    private var files: Set<String> = []
    private let downloads: ChainDownloads = ChainDownloads()

    package init(_ nginx: LocalNginx) throws { try self.init(nginx, SiteList(nginx)) }

    init(_ nginx: LocalNginx, _ list: SiteList) throws {
        self.nginx = nginx
        connection = list.connection
        format = list.format
        isAdoptedWithoutModule = list.isWithoutModule == true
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
        add(vanishedSites(list))
        for record in Service.read(for: nginx) {
            do {
                var site = Site(try record.get(), list, nginx)
                site.store?.downloads = downloads
                services.append(site)
            } catch {
                damagedServices.append(error)
            }
        }
    }

    package var sitesAndServices: [Site] { sites + services }

    /// Without the joined sites that have lost their `server` blocks.
    var sitesInUse: [Site] { sites.filter { !$0.isJoined || uses.keyFiles.contains($0.keyFile) } }

    /// Whether a TLS block has one of the chain's names.
    func hasBlock(for chain: CertificateChain) -> Bool {
        let names = chain.names
        return uses.sites.contains { $0.acceptsTLS && $0.names.overlap(names) }
    }

    func has(_ certificateFile: String) -> Bool { files.contains(certificateFile) }

    private mutating func add(_ found: [Site]) {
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

    /// The certificates that a command means by this name. There are two if the site has an RSA and an EC key.
    package func sites(named name: String) throws -> [Site] {
        let all = sites.filter { $0.key != nil }
        let found = try all.named([name], what: "site with a key in the KMS")
        let exact = found.filter { $0.name == name }
        return exact.count == 1 ? exact : found
    }
}

extension [Site] {
    /// The sites that `--site` selects, by server name, by their own name, or by a name in their certificate.
    package func named(_ names: [String], what: String, hint: String = "") throws -> [Site] {
        // Reading every certificate takes much longer.
        if let found = try? selected(by: names, what: what, names: { [$0.name] + $0.hosts }) { return found }
        return try selected(by: names, what: what, hint: hint) { site in
            [site.name] + site.hosts + ((try? CertificateChain(file: site.certificateFile))?.names.map(\.text) ?? [])
        }
    }
}

extension NginxConfiguration.Block {
    /// Its server names as `--site` takes them, without the placeholders of a default server.
    var serverNames: [String] {
        let names = (directives["server_name"] ?? []).joined().map { String($0.lowercased().trimmingPrefix(".")) }
        return names.filter { !["", "_"].contains($0) }
    }
}
