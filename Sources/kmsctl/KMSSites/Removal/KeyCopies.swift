// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSNginx
import KMSServices
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// The other PEM files under `/etc`, beside the original or of a known program that have an adopted site's private key, such as a bundle for HAProxy.
package enum KeyCopies {
    /// The copies of the keys that still serve.
    package static func ofServedKeys(_ nginx: LocalNginx) throws -> [String] {
        let sites = try SiteList(nginx).sites.filter { site in
            !site.hasCombinedFile
                || (try? CertificateChain(file: nginx.file(site.keyFile)))?.publicKeyDigest == site.publicKey
        }
        return find(of: sites, nginx)
    }

    static func find(of sites: [SiteList.Entry], _ nginx: LocalNginx) -> [String] {
        let digests = Set(sites.filter { !$0.hadEngineKey }.map(\.publicKey))
        let originals = sites.flatMap(\.edits).filter { $0.digest != nil }.map(\.source).unique
        let entries = nginx.searchRoot.isEmpty ? Postfix.entries(for: sites.flatMap(\.hosts)) : []
        let tables = entries.filter { !digests.isDisjoint(with: keyDigests(in: $0.content.withBytes(Array.init))) }
        return
            (find(digests, besides: originals, nginx).values.flatMap(\.self)
            + tables.map { "Postfix's table " + $0.table })
            .unique.sorted()
    }

    /// The copies of each key, by its digest.
    static func find(_ digests: Set<String>, besides originals: [String], _ nginx: LocalNginx) -> [String: [String]] {
        guard !digests.isEmpty else { return [:] }
        var copies: [String: [String]] = [:]
        var search = ConfigurationSearch(ignoring: originals)
        search.run(
            below: nginx.searchRoot, home: nginx.home, and: originals.map(Path.parent).unique,
            files: ServiceProgram.keyFiles(below: nginx.searchRoot)
        ) { file, finding in
            guard case .text(let bytes) = finding else { return }
            for digest in digests.intersection(keyDigests(in: bytes)) {
                copies[digest, default: []].append(file.realPath)
            }
        }
        return copies
    }

    private static func keyDigests(in bytes: [UInt8]) -> [String] {
        guard bytes.firstRange(of: "PRIVATE KEY-----".utf8) != nil, let context = try? ToolContext.get(),
            let file = try? KeyFile(Secret(bytes), in: context)
        else { return [] }
        return file.privateKeys.compactMap { key in
            try? PublicKey.normalized(key.privateKey(in: context).subjectPublicKeyInfo(), in: context).sha256
        }
    }
}
