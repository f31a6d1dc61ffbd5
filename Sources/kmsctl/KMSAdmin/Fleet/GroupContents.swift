// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSChains
import KMSFleet
import KMSModel

/// The sites and renewers that one credential sees.
package struct GroupContents {
    package private(set) var sites: [StoredSite] = []
    /// The keys with a CA's certificate.
    package private(set) var authorities: [StoredSite] = []
    /// The sites whose stored chain cannot be read.
    package private(set) var damaged: [(key: String, failure: CommandFailure)] = []
    private let renewers: [String?: RenewerRecord]

    /// - Parameters:
    ///   - objects: the KMS's inventory, if the caller has it.
    ///   - known: the stored chains that the caller has parsed already, by key.
    package init(_ kms: any KeyManager, objects: [Sobject]? = nil, known: [String: CertificateChain] = [:]) throws {
        if let folder = kms.chainFolder {
            renewers = folder.renewer.map { [nil: $0] } ?? [:]
            for (key, site) in try folder.sites() {
                do { sites.append(try site.get()) } catch { damaged.append((key, error)) }
            }
            return
        }
        let objects = try objects ?? kms.inventory()
        renewers = try kms.renewers(among: objects)
        let certificates = Dictionary(objects.filter { $0.objType == .certificate }.map { ($0.name, $0) }) { a, _ in a }
        let versions: [String: VersionChains] = kms.hasPagedInventory ? [:] : VersionChains.all(among: objects)
        var seen: Set<String> = []
        for key in objects.filter(\.isPrivateKey) {
            guard let name = key.name, name != RenewerRecord.transitKey,
                let certificateName = kms.certificateName(ofKey: name),
                certificateName == name ? !name.contains("/") : certificates[certificateName]?.isUsable == true,
                seen.insert(name).inserted
            else { continue }
            let object = kms.hasPagedInventory ? certificates[certificateName] : nil
            do {
                // Some versions of DSM list no values.
                let listed =
                    try known[name]
                    ?? object?.value.map { try CertificateChain(value: $0, metadata: object?.customMetadata) }
                guard let chain = try listed ?? (versions[name].map { try $0.current() } ?? kms.chain(ofKey: name))
                else { continue }
                let site = StoredSite(
                    key: name, groupID: key.groupID, chain: chain, storedAt: object?.createdAt?.seconds)
                if chain.isAuthority { authorities.append(site) } else { sites.append(site) }
            } catch let failure as CommandFailure where !failure.endsRun {
                if key.state != .deleted { damaged.append((name, failure)) }
            }
        }
    }

    package func renewer(ofGroup id: String?) -> RenewerRecord? { renewers[id] }

    /// The renewer of a credential that has one group.
    package var onlyRenewer: RenewerRecord? { renewers.count == 1 ? renewers.first?.value : nil }

    /// That renewer, if it can take over from an ACME client.
    package var onlyACMERenewer: RenewerRecord? { onlyRenewer.flatMap { $0.usesACME ? $0 : nil } }

    /// The ID of that renewer's group.
    package var onlyRenewersGroup: String? { renewers.count == 1 ? renewers.keys.first ?? nil : nil }

    /// The sites with this key, or else with this server name.
    package func sites(named name: String) -> [StoredSite] {
        let byKey = sites.filter { $0.key == name }
        return byKey.isEmpty ? sites.filter { $0.isCalled(name) } : byKey
    }
}

extension KeyManager {
    /// The renewers by the ID of their group, which is nil if the KMS has no groups.
    ///
    /// - Parameter objects: the inventory, which only a KMS with a paged one needs.
    package func renewers(among objects: [Sobject]) throws -> [String?: RenewerRecord] {
        guard !hasPagedInventory else {
            let records = Dictionary(grouping: objects.filter(\.isRenewerRecord), by: \.groupID)
            return try records.compactMapValues { try $0.soleRenewerRecord().flatMap { RenewerRecord($0) } }
        }
        do {
            return try soleRenewer().map { [nil: $0] } ?? [:]
        } catch let failure as CommandFailure where [.refused, .notFound].contains(failure.code) {
            // A policy can name single keys.
            return [:]
        }
    }
}
