// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSServing
import KMSSupport
import OpenSSLCrypto

extension Inventory {
    /// The remaining certificates of the `server` blocks.
    func configuredSites(_ list: SiteList) -> [InstalledSite] {
        // Two blocks can have one certificate, and only one of them the key reference.
        var seen = Set(sites.map { [$0.certificateFile, $0.keyFile] })
        return uses.sites.flatMap(pairs).compactMap { certificate, key in
            let keyFile = nginx.configuration.resolve(key).realPath
            guard seen.insert([certificate, keyFile]).inserted else { return nil }
            let source = KeySource(key, in: nginx.configuration)
            var site =
                ownSite(certificate: certificate, keyFile: keyFile, source, list)
                ?? InstalledSite(certificate: certificate, keyFile: keyFile, source)
            site.hasCertificateFile = certificate != InstalledSite.inlineCertificate && !certificate.contains("$")
            site.slot = source.reference?.token
            site.key = source.reference?.keyName(expected: site.isManaged ? site.name : nil) ?? site.key
            return site
        }
    }

    /// The files KEY.pem in kmsctl's directory that only upstream connections use.
    func upstreamSites(_ list: SiteList) -> [InstalledSite] {
        let configuration = nginx.configuration
        let certificates = configuration.certificatesByKey
        var seen: Set<String> = []
        return NginxConfiguration.upstreamKeyDirectives.flatMap(configuration.values).compactMap { key in
            let file = configuration.resolve(key).realPath
            guard certificates[key].map({ configuration.resolve($0).realPath }) == file, seen.insert(file).inserted
            else {
                return nil
            }
            let source = KeySource(key, in: configuration)
            guard var site = ownSite(certificate: file, keyFile: file, source, list), site.isJoined else { return nil }
            site.isClient = true
            site.slot = source.reference?.token
            site.key = source.reference?.keyName(expected: site.name) ?? site.key
            return site
        }
    }

    /// The joined sites whose `server` blocks are gone, or reject handshakes. Sync has written their files, so they were served.
    func vanishedSites(_ list: SiteList) -> [InstalledSite] {
        let files = ((try? GivenFile.names(inFolder: nginx.directory)) ?? []).sorted().map(nginx.file)
        let upstream = NginxConfiguration.upstreamKeyDirectives.flatMap(nginx.configuration.values)
            .map { nginx.configuration.resolve($0).realPath }
        return files.filter { $0.hasSuffix(".pem") && !has($0) && !upstream.contains($0) }.compactMap { file in
            let source = KeySource(file, in: nginx.configuration)
            guard var site = ownSite(certificate: file, keyFile: file, source, list), site.isJoined,
                let chain = try? CertificateChain(file: file), !chain.isPlaceholder, !chain.isOnlyForClients,
                !hasBlock(for: chain)
            else { return nil }
            site.hosts = chain.siteNames
            site.slot = source.reference?.token
            site.key = source.reference?.keyName(expected: site.name) ?? site.key
            return site
        }
    }

    /// The site of a file in kmsctl's directory. The file's name is that of its key, so sync can write a missing one.
    private func ownSite(certificate: String, keyFile: String, _ source: KeySource, _ list: SiteList) -> InstalledSite?
    {
        guard Path.parent(of: keyFile) == nginx.directory, !has(keyFile) else { return nil }
        let stem = String(keyFile.fileName.prefix { $0 != "." })
        let hasOwnName = keyFile.fileName == stem + (certificate == keyFile ? ".pem" : ".key") && !stem.contains("$")
        guard source.reference != nil || (hasOwnName && source.isInKMS == nil) else { return nil }
        // A chain file shows that this server has renewed the site by itself.
        let isJoined = hasOwnName && certificate == keyFile && !PrivateFile.exists(nginx.file(stem + ".crt"))
        var site = InstalledSite(
            stem, of: Site(key: stem), origin: isJoined ? .joined : .unrecorded, certificateFile: certificate,
            keyFile: keyFile)
        site.store = isJoined ? ChainStore(file: list.chainURL(ofSite: stem)) : nil
        return site
    }

    /// Each certificate's real path, with its key as it is written. The lines can be in any order.
    package func pairs(in block: NginxSite) -> [(certificate: String, key: String)] {
        zip(block.certificates, block.keys).map { certificate, key in
            // Inline data can contain a private key, so it is neither kept nor shown.
            guard !certificate.contains("/data:") else { return (InstalledSite.inlineCertificate, key) }
            guard block.keys.count > 1, let chain = try? CertificateChain(file: certificate) else {
                return (certificate.realPath, key)
            }
            let matching = block.keys.first { KeySource($0, in: nginx.configuration).reference?.isFor(chain) == true }
            return (certificate.realPath, matching ?? key)
        }
    }
}
