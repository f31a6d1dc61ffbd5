// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto

/// Imports each key once. It recognizes a key in the KMS by its public key.
final class KeyImporter {
    private let access: ServerAccess
    private var byPublicKey: [[UInt8]: Sobject] = [:]
    private var listedNames: Set<String?> = []
    private var isListed: Bool = false
    private lazy var certificates: [String?: Sobject] = Dictionary(
        inventory.filter { isListed && $0.objType == .certificate }.map { ($0.name, $0) }
    ) { first, _ in first }
    private(set) var importCount: Int = 0
    private(set) var inventory: [Sobject] = []
    /// Whether the group must have only one key for the same names.
    var hasRenewer: Bool = false

    init(_ access: ServerAccess) throws {
        self.access = access
        let kms = try access.signing.get()
        do {
            inventory = try kms.inventory()
            for key in inventory where key.isPrivateKey {
                listedNames.insert(key.name)
                if let info = key.publicKeyInfo, byPublicKey[info]?.canSign != true { byPublicKey[info] = key }
            }
            isListed = kms.hasPagedInventory
        } catch let failure as CommandFailure where failure.isRefusal {
            // A minimal policy allows no listing.
        }
    }

    /// Whether the listing shows that the name is taken. A key that this server cannot see may have it too.
    func hasOtherKey(than item: AdoptionPlan.Item) throws -> Bool {
        try listedNames.contains(item.site.key) || hasOtherChain(than: item)
    }

    /// A deleted key can have left its chain, which must not become the chain of another key.
    private func hasOtherChain(than item: AdoptionPlan.Item) throws -> Bool {
        guard let object = try certificates[access.signing.get().certificateName(ofKey: item.site.key)] else {
            return false
        }
        return (try? CertificateChain(value: object.value, metadata: nil))?.publicKeyInfo != item.chain.publicKeyInfo
    }

    /// The second name is for a KMS in which another key has the first.
    func names(for site: SiteList.Entry) throws -> [String] {
        [site.key, try "\(site.key)-\(RenewalState.digest([site.publicKey, access.file?.name ?? ""]).prefix(8))"]
    }

    /// Returns nil if the key must be imported.
    func existing(_ item: AdoptionPlan.Item) throws -> Sobject? {
        if let site = item.followed { return try key(of: site) }
        let pair = item.members[0].pair
        for name in try names(for: item.site) + [pair.key.reference?.name].compactMap(\.self)
        where !isListed && byPublicKey[pair.key.publicKey] == nil {
            do {
                byPublicKey[pair.key.publicKey] = try access.signing.get().version(ofKey: name, for: pair.chain)
            } catch let failure as CommandFailure where !failure.endsRun {}
        }
        guard let key = byPublicKey[pair.key.publicKey] else {
            guard item.members.contains(where: { $0.pair.key.content != nil }) else {
                throw CommandFailure(
                    .notFound, "slot \"\(access.slot.label)\" does not have its key",
                    remedy: "Select its slot with --slot.")
            }
            return nil
        }
        guard key.canSign else {
            throw CommandFailure(
                .refused, "its key is in the KMS as \"\(key.name ?? "")\", but is disabled or revoked",
                remedy: "Enable that key, or give the site a new one.")
        }
        return key
    }

    private func key(of site: StoredSite) throws -> Sobject {
        guard let key = byPublicKey[site.chain.publicKeyInfo], key.canSign else {
            throw CommandFailure(
                .refused,
                "the KMS has the site \"\(site.key)\" for its names, but that site's key is disabled or revoked",
                remedy: "Enable that key, or run `kmsctl site rotate \(site.key.shellWord)`.")
        }
        return key
    }

    /// Returns the key after a test signature with the credential of NGINX.
    func key(for item: AdoptionPlan.Item) throws -> Sobject {
        let key = try byPublicKey[item.chain.publicKeyInfo] ?? create(item)
        byPublicKey[item.chain.publicKeyInfo] = key
        try access.signing.get().testSignature(with: key)
        return key
    }

    private func create(_ item: AdoptionPlan.Item) throws -> Sobject {
        guard let member = item.members.first(where: { $0.pair.key.content != nil }),
            let content = member.pair.key.content
        else { throw CommandFailure.keyMismatch }
        let isLeftOver = try !listedNames.contains(item.site.key) && hasOtherChain(than: item)
        let names = try names(for: item.site).dropFirst(isLeftOver ? 1 : 0)
        return try create(content, from: member.use.directive.value, names: Array(names))
    }

    /// - Parameter names: the key's name, and optionally one for the case that it is taken.
    func create(_ content: KeyFile, from path: String, names: [String]) throws -> Sobject {
        let kms = try access.importing.get()
        var material = try ImportedKey(content, path: path).material
        defer { material.value?.withUnsafeMutableBytes { Secret.wipe($0) } }
        guard material.objType != .rsa || !kms.hasFixedAlgorithms else {
            throw CommandFailure(
                .refused, "this KMS limits an RSA key to one padding, which some clients lack",
                remedy: "Use an EC key, or follow the manual steps in nginx.md.")
        }
        material.keyOps = kms.siteKeyOperations
        func create(as name: String) throws -> Sobject {
            material.name = name
            let key = try kms.create(kms.request(material, group: nil))
            importCount += 1
            return key
        }
        do {
            return try create(as: names[0])
        } catch let failure as CommandFailure where failure.cause == .refusal(.nameTaken) && names.count > 1 {
            let isNew =
                try hasRenewer && !listedNames.contains(names[0]) && access.signing.get().existing(names[0]) != nil
            guard !isNew else {
                throw CommandFailure(
                    .temporary, "another server has just imported the key \"\(names[0])\"",
                    remedy: "Run this command again when that server's adoption has finished.")
            }
            return try create(as: names[1])
        } catch var failure as CommandFailure
            where failure.cause == .denied && access.file == nil
        {
            failure.remedy =
                "Specify a new file from `kmsctl server add`, or a credential that can import with --api-key-file."
            throw failure
        }
    }
}
