// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport

/// The keys to which sites had to return, because a restored KMS lacks their successors. They may be stolen.
///
/// The KMS has forgotten that they were replaced, so only this file remembers it.
struct FormerKeys {
    private let path: String
    private var digests: Set<String>

    init(_ nginx: LocalNginx) {
        path = nginx.file("former-keys.json")
        digests = (try? JSONDecoder().decode(Set<String>.self, from: Data(GivenFile(path: path).bytes))) ?? []
    }

    func contains(keyOf chain: CertificateChain) -> Bool { !digests.isEmpty && digests.contains(chain.publicKeyDigest) }

    /// Call it before the steps, so that an interrupted run forgets nothing.
    mutating func noteReturns(among statuses: [SiteStatus]) throws {
        let returns = statuses.map(\.observation).compactMap { seen -> String? in
            guard let installed = seen.installed, let next = seen.storedChain, let keys = seen.keys,
                keys.canSign[installed.publicKeyInfo] == nil, keys.canSign[next.publicKeyInfo] == true,
                next.validity.lowerBound < installed.validity.lowerBound
            else { return nil }
            return next.publicKeyDigest
        }
        try save(digests.union(returns))
    }

    /// Forgets the keys that none of these sites serves.
    mutating func keep(forSites sites: [Site]) throws {
        guard !digests.isEmpty else { return }
        try save(
            digests.intersection(sites.compactMap { try? CertificateChain(file: $0.certificateFile).publicKeyDigest }))
    }

    private mutating func save(_ new: Set<String>) throws {
        guard new != digests else { return }
        if new.isEmpty {
            _ = try PrivateFile.remove(path)
        } else {
            try PrivateFile.makeFolder(of: path)
            try PrivateFile.replace(path, with: Array(JSONEncoder().encode(new.sorted())), mode: 0o644)
        }
        digests = new
    }
}
