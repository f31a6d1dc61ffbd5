// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSBackend
import KMSChains
import KMSModel

/// The chains of one key, in a KMS that stores a chain with each version.
package struct VersionChains {
    /// The oldest first.
    let versions: [Sobject]
    /// The certificates of each version, by its ID.
    private let certificates: [String: [Sobject]]

    /// Such a KMS cannot delete a chain, so a deleted one says that this has replaced it.
    static var nothing: String { "nothing" }

    /// - Parameter objects: the versions and their certificates, and any others.
    init(ofKey name: String, among objects: [Sobject]) {
        let own: [Sobject] = objects.filter { $0.ownerName == name && $0.kid != name }
        versions = own.filter(\.isPrivateKey)
        certificates = Dictionary(grouping: own.filter { $0.objType == .certificate }) {
            $0.keyID.text.split(separator: "/").prefix(2).joined(separator: "/")
        }
    }

    /// Those of each key in an inventory, by its name.
    package static func all(among objects: [Sobject]) -> [String: VersionChains] {
        let byName: [String: [Sobject]] = Dictionary(grouping: objects, by: \.ownerName)
        return Dictionary(byName.map { ($0.key, VersionChains(ofKey: $0.key, among: $0.value)) }) { first, _ in first }
    }

    package func current() throws -> CertificateChain? {
        let newest: CertificateChain? = try newestCertified()?.chain
        guard newest?.notes.isDeleted != true else { return nil }
        guard let wanted = newest?.notes.replacedBy else { return newest }
        guard wanted != Self.nothing else { return nil }
        // The history matters if a second replacement was interrupted between its two requests.
        return try newestCertified { $0.history.contains { $0.fingerprint == wanted } }?.chain ?? newest
    }

    func newestCertified(where matches: (CertificateChain) -> Bool = { _ in true }) throws -> (
        key: Sobject, chain: CertificateChain
    )? {
        for key in versions.reversed() {
            if let chain = try chain(of: key), matches(chain) { return (key, chain) }
        }
        return nil
    }

    func chain(of key: Sobject) throws -> CertificateChain? {
        guard let all = certificates[key.keyID.text], let leaf = all.first else { return nil }
        return try CertificateChain(
            value: leaf.value, metadata: leaf.customMetadata, candidates: all.compactMap(\.certificate))
    }
}
