// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSSupport
import OpenSSLCrypto

extension Inventory {
    /// The remaining certificates of the `server` blocks.
    func configuredSites(_ list: SiteList) -> [Site] {
        // Two blocks can have one certificate, and only one of them the key reference.
        var seen = Set(sites.map { [$0.certificateFile, $0.keyFile] })
        return uses.sites.flatMap(pairs).compactMap { certificate, key in
            let keyFile = nginx.configuration.resolve(key).realPath
            guard seen.insert([certificate, keyFile]).inserted else { return nil }
            let source = KeySource(key, in: nginx.configuration)
            var site =
                ownSite(certificate: certificate, keyFile: keyFile, source, list)
                ?? Site(
                    name: certificate, origin: .configuration(source), certificateFile: certificate,
                    keyFile: source.engineKey?.title ?? keyFile)
            site.slot = source.reference?.token
            site.key = source.reference?.keyName(expected: site.isManaged ? site.name : nil) ?? site.key
            return site
        }
    }

    /// The joined sites whose `server` blocks are gone, or reject handshakes. Sync has written their files, so they were served.
    func vanishedSites(_ list: SiteList) -> [Site] {
        let files = ((try? GivenFile.names(inFolder: nginx.directory)) ?? []).sorted().map(nginx.file)
        let upstream = NginxConfiguration.upstreamKeyDirectives.flatMap(nginx.configuration.values)
            .map { nginx.configuration.resolve($0).realPath }
        return files.filter { $0.hasSuffix(".pem") && !has($0) && !upstream.contains($0) }.compactMap { file in
            let source = KeySource(file, in: nginx.configuration)
            guard var site = ownSite(certificate: file, keyFile: file, source, list), site.isJoined,
                let chain = try? CertificateChain(file: file), !chain.isPlaceholder, !hasBlock(for: chain)
            else { return nil }
            site.hosts = chain.siteNames
            site.slot = source.reference?.token
            site.key = source.reference?.keyName(expected: site.name) ?? site.key
            return site
        }
    }

    /// The site of a file in kmsctl's directory. The file's name is that of its key, so sync can write a missing one.
    private func ownSite(certificate: String, keyFile: String, _ source: KeySource, _ list: SiteList) -> Site? {
        guard Path.parent(of: keyFile) == nginx.directory, !has(keyFile) else { return nil }
        let stem = String(keyFile.fileName.prefix { $0 != "." })
        let hasOwnName = keyFile.fileName == stem + (certificate == keyFile ? ".pem" : ".key") && !stem.contains("$")
        guard source.reference != nil || (hasOwnName && source.isInKMS == nil) else { return nil }
        // A chain file shows that this server has renewed the site by itself.
        let isJoined = hasOwnName && certificate == keyFile && !PrivateFile.exists(nginx.file(stem + ".crt"))
        var site = Site(
            name: stem, origin: isJoined ? .joined : .unrecorded, certificateFile: certificate, keyFile: keyFile,
            key: stem)
        site.store = isJoined ? ChainStore(file: list.chainURL(ofSite: stem)) : nil
        return site
    }

    /// Each certificate's real path, with its key as it is written. The lines can be in any order.
    func pairs(in block: NginxSite) -> [(certificate: String, key: String)] {
        zip(block.certificates, block.keys).map { certificate, key in
            // Inline data can contain a private key, so it is neither kept nor shown.
            guard !certificate.contains("/data:") else { return (Site.inlineCertificate, key) }
            guard block.keys.count > 1, let chain = try? CertificateChain(file: certificate) else {
                return (certificate.realPath, key)
            }
            let matching = block.keys.first { KeySource($0, in: nginx.configuration).reference?.isFor(chain) == true }
            return (certificate.realPath, matching ?? key)
        }
    }
}

extension Site {
    static var inlineCertificate: String { "data:…" }

    /// False if a variable or inline data supplies the certificate.
    var hasCertificateFile: Bool { certificateFile != Self.inlineCertificate && !certificateFile.contains("$") }
}

extension ReferenceURI {
    /// Nil if the reference has no public key.
    func isFor(_ chain: CertificateChain) -> Bool? {
        publicKey.map {
            $0 == chain.publicKeyInfo || (try? PublicKey.normalized($0, in: ToolContext.get())) == chain.publicKeyInfo
        }
    }

    /// The key's name without a version, as in `www/2` or `www (rotated at …)`.
    ///
    /// - Parameter expected: the name that the file's name suggests.
    func keyName(expected: String?) -> String? {
        guard let name else { return nil }
        if let expected, name.hasPrefix(expected + "/") { return expected }
        if let suffix = name.firstRange(of: " (rotated at ") { return String(name[..<suffix.lowerBound]) }
        guard let slash = name.lastIndex(of: "/"), Self.isVersion(name[slash...].dropFirst()) else { return name }
        return String(name[..<slash])
    }

    /// Azure's versions are 32 hexadecimal digits, and the others are numbers.
    private static func isVersion(_ text: Substring) -> Bool {
        UInt(text) != nil || (text.count == 32 && text.allSatisfy(\.isHexDigit))
    }
}
