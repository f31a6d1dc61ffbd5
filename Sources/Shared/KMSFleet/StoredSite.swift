// SPDX-License-Identifier: Apache-2.0
import KMSChains

/// A key with a stored chain.
package struct StoredSite {
    package let key: String
    /// Nil if the KMS has no groups.
    package let groupID: String?
    package let chain: CertificateChain
    /// When the chain was stored, in seconds since 1970, if the KMS says so.
    package let storedAt: Int64?

    package init(key: String, groupID: String?, chain: CertificateChain, storedAt: Int64?) {
        self.key = key
        self.groupID = groupID
        self.chain = chain
        self.storedAt = storedAt
    }

    /// Nil for a chain that was imported by hand, or renewed by `cert renew`.
    package var record: SiteRecord? { chain.notes.site }

    package var isForClient: Bool { record?.isForClient == true }

    /// The name for people.
    package var title: String { chain.names.first?.text ?? key }

    /// Whether its certificate has the name, or will have it.
    package func hasName(_ name: String) -> Bool {
        chain.names.contains { $0.text == name } || record?.wantedNames?.contains(name) == true
    }
}

extension [StoredSite] {
    /// The servers whose stored chains say that they renew by themselves.
    package var selfRenewingServers: [String] {
        Set(compactMap(\.record).filter { $0.renewal == .server }.compactMap(\.adoptedBy)).sorted()
    }
}

extension CertificateChain {
    /// The names that the site's next certificate gets.
    package var siteNames: [String] { notes.site?.wantedNames ?? names.map(\.text) }
}
