// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel

/// One slot's keys and chains during one run. It logs in once, and lists once if that is cheap or necessary.
package final class SlotView {
    private struct Listing {
        var objects: [Sobject] = []
        var byName: [String: Sobject] = [:]
        var byPublicKey: [[UInt8]: Sobject] = [:]
        /// By key, if the KMS stores a chain with each version.
        var versions: [String: VersionChains]?
    }

    private let session: SharedSession
    /// Nil for the first slot.
    package let label: String?
    /// How the module reaches this slot, if its other endpoints and its fallback are checked.
    package let access: (target: Target, options: ConnectionOptions)?
    package let fallback: FallbackSlot?
    /// The fallback, and the further ones behind it.
    private(set) lazy var fallbacks: [FallbackSlot] = fallback.map { Array(sequence(first: $0, next: \.next)) } ?? []
    /// Whether the server must know all sites of its group, even if each costs a request.
    private let followsGroup: Bool
    /// After an outage, the slot's other sites do not wait for their own timeouts.
    private var outage: CommandFailure?
    private lazy var listing: Result<Listing?, any Error> = Result { try list() }
    private lazy var knownRenewers: Result<[String?: RenewerRecord], any Error> = Result {
        guard let listing = try listing.get() else { return try kms().soleRenewer().map { [nil: $0] } ?? [:] }
        return try kms().renewers(among: listing.objects)
    }
    private lazy var knownContents: Result<GroupContents, any Error> = Result {
        try GroupContents(kms(), objects: listing.get()?.objects, known: chains)
    }
    package private(set) lazy var kmsTime: Int64? = access?.target.serverTime()
    /// The stored chains that were parsed, by key.
    private var chains: [String: CertificateChain] = [:]
    /// Without a listing, the keys whose chain this run has read or found missing.
    package private(set) var readKeys: Set<String> = []

    init(_ session: SharedSession, label: String?, _ options: ConnectionOptions?, followsGroup: Bool) {
        self.session = session
        self.label = label
        self.followsGroup = followsGroup
        access = try? options.map { (try $0.asModule(slot: label).target(for: .module), $0) }
        fallback = access.flatMap { FallbackSlot(of: $0.target.slot, $0.options) }
    }

    package func kms() throws -> any KeyManager {
        if let outage { throw outage }
        do {
            return try session.get()
        } catch {
            outage = CommandFailure(error)
            throw error
        }
    }

    package func notice(_ failure: CommandFailure) {
        if failure.endsRun { outage = outage ?? failure }
    }

    /// Whether a site costs no request of its own.
    package func isListed() throws -> Bool {
        if let outage { throw outage }
        return try listing.get() != nil
    }

    /// Whether the KMS has answered in this run, and can serve a fleet. A cloud cannot, because it stores no chains.
    package var takesReports: Bool {
        guard (try? isListed()) != nil, let kms = try? kms() else { return false }
        return kms.storesChains
    }

    private func list() throws -> Listing? {
        let isPaged = try kms().hasPagedInventory
        guard try isPaged || (followsGroup && kms().listsAllKeys && kms().storesChains) else {
            return nil
        }
        var listing = Listing()
        do {
            listing.objects = try kms().inventory()
        } catch let failure as CommandFailure where !isPaged && failure.isRefusal {
            // A policy can name single keys.
            return nil
        }
        if !isPaged { listing.versions = VersionChains.all(among: listing.objects) }
        // With such versions, a certificate has the name of its key.
        for object in listing.objects where isPaged || object.objType != .certificate {
            for case let name? in [object.kid, object.name] { listing.byName[name] = object }
            guard object.isPrivateKey, let publicKey = object.pubKey.map(Array.init) else { continue }
            if listing.byPublicKey[publicKey]?.canSign != true { listing.byPublicKey[publicKey] = object }
        }
        return listing
    }

    /// Nil also for the key of a removed site, which OpenBao still lists.
    package func object(_ name: String) throws -> Sobject? {
        let object: Sobject? = try storedObject(name)
        guard object?.state == .deleted, let kms = try kms() as? OtherKMS, try kms.hasDeletedChain(ofKey: name) else {
            return object
        }
        readKeys.insert(name)
        return nil
    }

    private func storedObject(_ name: String) throws -> Sobject? {
        if let listing = try listing.get() { return listing.byName[name] }
        let object = try kms().existing(name)
        if object == nil { readKeys.insert(name) }
        return object
    }

    /// The key with which a server signs for this chain.
    package func version(of name: String, for chain: CertificateChain) throws -> Sobject? {
        let newest = name.isEmpty ? nil : try object(name)
        if newest?.pubKey.map(Array.init) == chain.publicKeyInfo, try isListed() { return newest }
        if let listed = try listing.get()?.byPublicKey[chain.publicKeyInfo] { return listed }
        guard let newest else { return nil }
        return try isListed() && chain.isFor(newest) ? newest : kms().version(ofKey: name, for: chain)
    }

    /// - Parameter installed: saves parsing the same chain again.
    package func chain(of name: String, installed: CertificateChain?) throws -> CertificateChain? {
        guard let certificateName = try kms().certificateName(ofKey: name) else { return nil }
        guard try isListed() else {
            chains[name] = try kms().chain(ofKey: name)
            readKeys.insert(name)
            return chains[name]
        }
        if let versions = try listing.get()?.versions {
            chains[name] = try versions[name]?.current()
            return chains[name]
        }
        guard let object = try object(certificateName), object.isUsable else { return nil }
        // Some versions of DSM list no values.
        guard let value = object.value else { return try kms().chain(ofKey: name) }
        let certificates = [Array(value)] + (ChainMetadata.issuers(in: object.customMetadata) ?? [])
        var same = certificates == installed?.der ? installed : nil
        same?.readNotes(object.customMetadata?[ChainMetadata.notes])
        chains[name] = try same ?? CertificateChain(value: value, metadata: object.customMetadata)
        return chains[name]
    }

    /// The renewers by the ID of their group.
    package func renewers() throws -> [String?: RenewerRecord] { try knownRenewers.get() }

    /// The sites whose chains this run has read. They cost no further request.
    package var readSites: [StoredSite] {
        chains.map { StoredSite(key: $0.key, groupID: nil, chain: $0.value, storedAt: nil) }
    }

    /// All objects, if the run has listed them.
    package func objects() throws -> [Sobject]? { try listing.get()?.objects }

    package func contents() throws -> GroupContents { try knownContents.get() }
}
