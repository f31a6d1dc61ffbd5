// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSNginx
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// The sites that the KMS holds, as an adoption finds and adds them.
final class StoredSites {
    let renewer: RenewerRecord?
    private let access: ServerAccess
    private let isListed: Bool
    let storesChains: Bool
    private var byKey: [String: StoredSite] = [:]
    private var byName: [AlternativeName: [StoredSite]] = [:]
    /// The name of each key by the public keys of its versions.
    private var keyNames: [[UInt8]: String] = [:]
    /// The public keys of the keys that the KMS has generated.
    private var generatedKeys: Set<[UInt8]> = []
    /// The keys that are gone, but whose chain is left.
    private var leftovers: Set<String> = []

    var hasFallback: Bool { access.slot.fallback != nil }
    /// Whether a server without any site has a reason to join.
    var isFleet: Bool { renewer != nil || !byKey.isEmpty }
    /// A server file's permission ends with its first use.
    private(set) lazy var canAdd: Bool = storesChains && access.hasImportCredential

    /// - Parameter objects: the KMS's inventory.
    init(_ access: ServerAccess, objects: [Sobject]) throws {
        self.access = access
        let kms = try access.signing.get()
        storesChains = kms.storesChains
        // A policy can forbid the listing, but that of a server file does not.
        let hasServerPolicy: Bool = access.file != nil || access.hasImportCredential
        let canList: Bool = kms.hasPagedInventory || hasServerPolicy || !objects.isEmpty
        isListed = storesChains && canList
        let contents = try isListed ? GroupContents(kms, objects: objects) : nil
        renewer = contents?.onlyACMERenewer
        for site in contents?.sites ?? [] {
            byKey[site.key] = site
            for name in site.chain.names { byName[name, default: []].append(site) }
        }
        let suffix = kms.certificateName(ofKey: "") ?? ""
        for case let name? in objects.filter({ $0.objType == .certificate }).map(\.name)
        where kms.hasPagedInventory && name.hasSuffix(suffix) {
            leftovers.insert(String(name.dropLast(suffix.count)))
        }
        leftovers.subtract(byKey.keys)
        for key in objects where key.isPrivateKey {
            guard let publicKey = key.publicKeyInfo else { continue }
            keyNames[publicKey] = key.originalName
            if kms.hasGenerated(key) { generatedKeys.insert(publicKey) }
        }
    }

    func hasGeneratedKey(for chain: CertificateChain) -> Bool { generatedKeys.contains(chain.publicKeyInfo) }

    /// The site of this certificate's key. A renewer's group has one key for the same names, so there they decide too.
    func site(for group: CertificateGroup) -> StoredSite? {
        let chain = group.chain
        if let site = keyNames[chain.publicKeyInfo].flatMap({ byKey[$0] }), site.chain.names.overlap(chain.names) {
            return site
        }
        guard renewer != nil, !group.sharesKeyLine, let first = chain.names.first else { return nil }
        return byName[first]?.first {
            $0.chain.isRSA == chain.isRSA && chain.names.notCovered(by: $0.chain.names).isEmpty
        }
    }

    /// The record for an adopted site whose chain the KMS lacks, if this adoption can store it.
    func missingRecord(of site: InstalledSite, installed: CertificateChain?) -> SiteRecord? {
        guard let entry = site.entry, site.store != nil, let installed, isListed, byKey[entry.key] == nil else {
            return nil
        }
        guard !leftovers.contains(entry.key) else { return nil }
        // Another server may renew a site of an earlier release, and then has the current chain.
        let bought = installed.seemsToRenewAutomatically ? nil : SiteRecord(.manual)
        let record = entry.record ?? entry.renewal?.record ?? bought
        return record != nil && canAdd ? record : nil
    }

    func key(named name: String, for chain: CertificateChain) throws -> Sobject? {
        try access.signing.get().version(ofKey: name, for: chain)
    }

    /// Stores the chain beside the key, unless that has one.
    func add(_ chain: CertificateChain, record: SiteRecord, to key: Sobject) throws {
        guard storesChains, byKey[key.originalName] == nil else { return }
        // The renewer needs its record, so the KMS's refusal is then the result.
        if leftovers.contains(key.originalName), record.renewal != .renewer { return }
        let kms = try access.signing.get()
        if !kms.hasPagedInventory, try kms.chain(ofKey: key.originalName) != nil { return }
        var chain = chain
        chain.notes.site = record
        chain.notes.site?.adoptedBy = access.file?.name
        if hasFallback { chain.notes.site?.hasFallback = true }
        do {
            try ChainStore.add(chain, name: key.originalName, key: key, access.importing.get())
        } catch var failure as CommandFailure where failure.cause == .refusal(.nameTaken) {
            let name: String = kms.certificateName(ofKey: key.originalName) ?? key.originalName
            failure.remedy =
                "Adopt again, with a new server file. If that fails too, a deleted key has left \"\(name)\", maybe in another group."
                + " As the administrator, run: kmsctl key delete \(name.shellWord)"
            throw failure
        }
        // The services' first sync reads the chain with this session.
        kms.forgetResponses()
        byKey[key.originalName] = StoredSite(key: key.originalName, groupID: key.groupID, chain: chain, storedAt: nil)
    }
}
