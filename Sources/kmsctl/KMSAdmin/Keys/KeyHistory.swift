// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import KMSTransport

/// The versions of one key and their certificates, in any KMS that stores chains.
package struct KeyHistory {
    /// How the KMS stops a version from signing.
    package enum Ending: Sendable {
        /// Each version has its own state, and can have an end date. That is so in kmsd and DSM.
        case scheduled
        /// A version stops immediately, and so do all older versions. That is so in OpenBao and Vault.
        case immediate
    }

    /// The oldest first.
    package let versions: [Sobject]
    package let ending: Ending
    /// Parses the readable chains of all versions, in any order and with duplicates.
    package let chains: () throws -> [CertificateChain]

    /// How many earlier versions Transit hides, because they are below its `min_decryption_version`.
    package var hiddenCount: Int {
        guard ending == .immediate, let number = versions.first?.keyID.text.split(separator: "/").last else { return 0 }
        return max(1, Int(number) ?? 1) - 1
    }

    package init(versions: [Sobject], ending: Ending, chains: @escaping () throws -> [CertificateChain]) {
        self.versions = versions
        self.ending = ending
        self.chains = chains
    }
}

extension Sobject {
    /// Transit has no states of versions, and withdraws the operation instead.
    package var isRevoked: Bool { state == .compromised || state == .destroyed || !keyOps.contains(.sign) }
}

extension KeyManager {
    package func objects(ofKey name: String) throws -> [Sobject] { try inventory() }

    /// Stops these versions as compromised. A cloud can only disable them.
    package func stop(stolen keys: [Sobject]) throws -> KeyChangeResult {
        let targets = try keys.flatMap { key in
            guard !storesChains else { return [KeyTarget(id: key.keyID.text, name: key.name ?? key.keyID.text)] }
            return try plans(for: .disable, keys: [key.keyID.text], allVersions: false).flatMap(\.targets)
        }
        return try apply(
            storesChains ? .revoke(isCompromised: true) : .disable, following: KeyChangePlan(targets: targets))
    }

    package func history(ofKey name: String) throws -> KeyHistory {
        forgetResponses()
        let listed = try histories(ofKeys: [name], among: objects(ofKey: name))[name]
        if let chainFolder { return try completing(listed, ofKey: name, in: chainFolder) }
        guard let history = listed else {
            throw CommandFailure(.notFound, "the KMS lists no key \"\(name)\"", remedy: remedies.unseenKey)
        }
        return history
    }

    /// The digests of a version's public key, and of those of all earlier versions.
    package func digests(ofKey name: String, through digest: String) throws -> [String] {
        let all = try history(ofKey: name).versions.map { try $0.publicKeyDigest() }
        return all.prefix(all.lastIndex(of: digest) ?? 0) + [digest]
    }
}

extension AdminClient {
    package func histories(ofKeys names: [String], among objects: [Sobject]) -> [String: KeyHistory] {
        let wanted = Set(names)
        let keys = objects.filter(\.isPrivateKey)
        let lineage = KeyLineage(keys.filter { $0.links?.replaced != nil || $0.links?.replacement != nil })
        let certificates = Dictionary(grouping: objects.filter { $0.objType == .certificate }, by: \.originalName)
        var histories: [String: KeyHistory] = [:]
        for key in keys {
            guard let name = key.name, wanted.contains(name) else { continue }
            // Creation times have only seconds, so the links order the versions as far as they lead.
            let linked = lineage.predecessors(of: key).reversed() + [key]
            let linkedIDs = Set(linked.map(\.kid))
            let beyondGaps = lineage.versions(of: key).filter { !linkedIDs.contains($0.kid) }
            let own = certificates[Self.certificateName(ofKey: name)] ?? []
            histories[name] = KeyHistory(versions: beyondGaps + linked, ending: .scheduled) {
                try own.filter { $0.state != .destroyed }.map(self.withValue).compactMap { try? self.chain(in: $0) }
                    .flatMap(\.history)
            }
        }
        return histories
    }

    package func retire(_ version: Sobject, at time: Int64) throws {
        var change = SobjectRequest()
        change.deactivationDate = Timestamp(seconds: time)
        let doing = "scheduling the deactivation of \"\(version.name ?? "")\""
        try send(.patch, path(of: version), body: change, doing: doing)
    }
}

extension OtherKMS {
    package func objects(ofKey name: String) throws -> [Sobject] { try objects(near: name) }

    package func histories(ofKeys names: [String], among objects: [Sobject]) -> [String: KeyHistory] {
        let wanted = Set(names)
        return VersionChains.all(among: objects).filter { wanted.contains($0.key) }.mapValues { known in
            KeyHistory(versions: known.versions, ending: .immediate) {
                known.versions.compactMap { try? known.chain(of: $0) }.flatMap(\.history)
            }
        }
    }

}
