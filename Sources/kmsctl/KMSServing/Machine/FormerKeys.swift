// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSRenewal
import KMSSupport

/// The keys to which sites had to return, because a restored KMS lacks their successors. They may be stolen.
///
/// The KMS has forgotten that they were replaced, so only a file of each server remembers it.
struct FormerKeys {
    /// The digests of the public keys, by file.
    private var digests: [String: Set<String>] = [:]
    /// Why the file could not be read. That must not stop sync, so status reports it.
    private(set) var failure: CommandFailure?

    /// Whether a site of this run has lost its key. It may serve a noted one only after its next order.
    private var awaitsReturn: Bool = false

    init(_ machine: Machine) {
        for path in machine.servers.map(\.formerKeysFile) where PrivateFile.exists(path) {
            do {
                digests[path] = try JSONDecoder().decode(Set<String>.self, from: Data(GivenFile(path: path).bytes))
            } catch {
                failure = CommandFailure(
                    .input, "\(path) is damaged, so a site may use a replaced key unnoticed",
                    remedy: "Rotate the keys that a restore of the KMS has brought back, and delete that file.")
            }
        }
    }

    func contains(keyOf chain: CertificateChain) -> Bool {
        digests.values.contains { $0.contains(chain.publicKeyDigest) }
    }

    /// Call it before the steps, so that an interrupted run forgets nothing.
    mutating func noteReturns(among statuses: [SiteStatus], of server: any Server) throws {
        let returns = statuses.map(\.observation).compactMap { seen -> String? in
            guard let installed = seen.installed, let keys = seen.keys, keys.canSign[installed.publicKeyInfo] == nil
            else { return nil }
            awaitsReturn = true
            // A chain file outlives the restore, so only its history has the earlier key.
            return ([seen.storedChain].compactMap(\.self) + seen.history).first { chain in
                keys.canSign[chain.publicKeyInfo] == true && chain.issuedAt < installed.issuedAt
            }?.publicKeyDigest
        }
        try save(digests[server.formerKeysFile, default: []].union(returns), to: server.formerKeysFile)
    }

    /// Forgets the keys that none of these sites serves.
    mutating func keep(forSites sites: [InstalledSite]) throws {
        guard !digests.isEmpty, !awaitsReturn else { return }
        let managed = sites.filter(\.isManaged)
        let served = managed.compactMap { try? CertificateChain(file: $0.certificateFile).publicKeyDigest }
        // A file that cannot be read may have such a key.
        guard served.count == managed.count else { return }
        for (path, known) in digests { try save(known.intersection(served), to: path) }
    }

    private mutating func save(_ new: Set<String>, to path: String) throws {
        guard new != digests[path, default: []] else { return }
        if new.isEmpty {
            _ = try PrivateFile.remove(path)
        } else {
            try PrivateFile.makeFolder(of: path)
            try PrivateFile.replace(path, with: Array(JSONEncoder().encode(new.sorted())), mode: 0o644)
        }
        digests[path] = new.isEmpty ? nil : new
    }
}
