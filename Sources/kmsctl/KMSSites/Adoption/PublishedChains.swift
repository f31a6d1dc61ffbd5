// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSServing
import OpenSSLCrypto

/// The chain files that another server publishes, as an adoption finds them.
struct PublishedChains {
    enum Finding {
        /// The site has another source of certificates.
        case notSought
        case missing(CommandFailure)
        /// `site` is nil if the entry followed the URL before, so that nothing was fetched.
        case found(url: String, site: StoredSite?)
    }

    private let list: SiteList
    private let options: AdoptionOptions
    private let downloads: ChainDownloads = ChainDownloads()

    init(_ list: SiteList, options: AdoptionOptions) {
        self.list = list
        self.options = options
    }

    /// - Parameter name: the name that the other server has given the site, unless it has added a number.
    func find(_ group: CertificateGroup, name: String, entry: SiteList.Entry?) throws -> Finding {
        guard options.email == nil, entry?.renewal == nil, entry?.isRenewedByGroup != true, !group.sharesKeyLine else {
            return .notSought
        }
        if options.chainURL == nil, let entry { return entry.chainURL.map { .found(url: $0, site: nil) } ?? .notSought }
        guard entry != nil || group.hasKeyFile, let first = list.chainURL(ofSite: name) else { return .notSought }
        // A block with an RSA and an EC certificate has two files.
        for stem in [name, name + "-2"] {
            guard let url = list.chainURL(ofSite: stem), let chain = try downloads.chain(at: url) else { break }
            guard chain.names.overlap(group.chain.names), chain.isRSA == group.chain.isRSA else { continue }
            return .found(
                url: url, site: StoredSite(key: chain.keyName ?? stem, groupID: nil, chain: chain, storedAt: nil))
        }
        return .missing(
            CommandFailure(
                .notFound, "there is no chain for its names and key type at \(first)",
                remedy: "Publish the chain file of the server that renews it there."))
    }
}
