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
    private var digests: Set<String> = []
    /// Why the file could not be read. That must not stop sync, so status reports it.
    private(set) var failure: CommandFailure?

    init(_ nginx: LocalNginx) {
        path = nginx.file("former-keys.json")
        guard PrivateFile.exists(path) else { return }
        do {
            digests = try JSONDecoder().decode(Set<String>.self, from: Data(GivenFile(path: path).bytes))
        } catch {
            failure = CommandFailure(
                .input, "\(path) is damaged, so a site may use a replaced key unnoticed",
                remedy: "Rotate the keys that a restore of the KMS has brought back, and delete that file.")
        }
    }

    func contains(keyOf chain: CertificateChain) -> Bool { !digests.isEmpty && digests.contains(chain.publicKeyDigest) }

    /// Call it before the steps, so that an interrupted run forgets nothing.
    mutating func noteReturns(among statuses: [SiteStatus]) throws {
        let returns = statuses.map(\.observation).compactMap { seen -> String? in
            guard let installed = seen.installed, let keys = seen.keys, keys.canSign[installed.publicKeyInfo] == nil
            else { return nil }
            // A chain file outlives the restore, so only its history has the earlier key.
            return ([seen.storedChain].compactMap(\.self) + seen.history).first { chain in
                keys.canSign[chain.publicKeyInfo] == true && chain.validity.lowerBound < installed.validity.lowerBound
            }?.publicKeyDigest
        }
        try save(digests.union(returns))
    }

    /// Forgets the keys that none of these sites serves.
    mutating func keep(forSites sites: [Site]) throws {
        guard !digests.isEmpty else { return }
        let managed = sites.filter(\.isManaged)
        let served = managed.compactMap { try? CertificateChain(file: $0.certificateFile).publicKeyDigest }
        // A file that cannot be read may have such a key.
        guard served.count == managed.count else { return }
        try save(digests.intersection(served))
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
