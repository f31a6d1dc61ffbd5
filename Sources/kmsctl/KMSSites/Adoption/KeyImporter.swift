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
import KMSRenewal
import KMSServing
import KMSSupport
import OpenSSLCrypto

/// Imports each key once. It recognizes a key in the KMS by its public key.
final class KeyImporter {
    enum Source {
        case existing(Sobject)
        case new(name: String)
    }

    private let access: ServerAccess
    private var byPublicKey: [[UInt8]: Sobject] = [:]
    private var listedNames: Set<String?> = []
    private var isListed: Bool = false
    private var hasAllNames: Bool = false
    /// The planned names of each key to import, by its public key.
    private var newNames: [[UInt8]: [String]] = [:]
    /// The names that the server's credential cannot read, and the keys that only the importing one sees.
    private var deniedNames: Set<String> = []
    private var unseenKeys: [Sobject] = []
    /// The public keys for which the server's credential has signed.
    private var tested: Set<[UInt8]> = []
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
            hasAllNames = kms.listsAllKeys
        } catch let failure as CommandFailure where failure.isRefusal {
            // A minimal policy allows no listing.
        }
    }

    // MARK: The plan

    /// Finds the item's key, or the name for its import. It changes nothing.
    func source(of item: AdoptionPlan.Item) throws -> Source {
        if let site = item.followed { return .existing(try key(of: site)) }
        let publicKey: [UInt8] = item.chain.publicKeyInfo
        if byPublicKey[publicKey] == nil, newNames[publicKey] == nil {
            let free: [String] = try isListed ? unlistedNames(for: item) : search(for: item)
            if byPublicKey[publicKey] == nil { try planImport(of: item, as: free) }
        }
        guard let key = byPublicKey[publicKey] else { return .new(name: newNames[publicKey]?.first ?? item.site.key) }
        guard key.canSign else {
            throw CommandFailure(
                .refused, "its key is in the KMS as \"\(key.name ?? "")\", but is disabled or revoked",
                remedy: "Enable that key, or give the site a new one.")
        }
        return .existing(key)
    }

    func name(of key: Sobject) throws -> String { try access.signing.get().name(of: key) }

    /// The later names are for a KMS in which other keys have the earlier ones.
    private func names(for site: SiteList.Entry) throws -> [String] {
        let second = try "\(site.key)-\(RenewalState.digest([site.publicKey, access.file?.name ?? ""]).prefix(8))"
        return [site.key, second] + (2...9).map { "\(second)-\($0)" }
    }

    /// A key that this server cannot see may have the first of these, so the second is kept for that case.
    private func unlistedNames(for item: AdoptionPlan.Item) throws -> [String] {
        let isLeftOver: Bool = try hasOtherChain(than: item)
        return Array(
            try names(for: item.site).dropFirst(isLeftOver ? 1 : 0).filter { !listedNames.contains($0) }.prefix(2))
    }

    /// A deleted key can have left its chain, which must not become the chain of another key.
    private func hasOtherChain(than item: AdoptionPlan.Item) throws -> Bool {
        guard let object = try certificates[access.signing.get().certificateName(ofKey: item.site.key)] else {
            return false
        }
        return (try? CertificateChain(value: object.value, metadata: nil))?.publicKeyInfo != item.chain.publicKeyInfo
    }

    /// Looks for the key under each name that an import can have given it. Otherwise it returns the first free name.
    private func search(for item: AdoptionPlan.Item) throws -> [String] {
        let names: [String] = try names(for: item.site)
        var free: String?
        var obstacle: CommandFailure?
        if let name = item.members[0].pair.key.name, case .sameKey? = try? lookUp(name, for: item.chain) {
            return []
        }
        for (index, name) in names.enumerated() where index < 2 || (free == nil && obstacle == nil) {
            do {
                switch try lookUp(name, for: item.chain) {
                case .sameKey: return []
                case .free: free = free ?? name
                case .otherKey:
                    let isNew: Bool = hasAllNames && !inventory.contains { $0.name == name }
                    if hasRenewer, isNew { obstacle = obstacle ?? Self.justImported(name) }
                case .disabledKey: obstacle = obstacle ?? Self.mayBeDisabled(name, second: names[1], item)
                }
            } catch let failure as CommandFailure where !failure.endsRun {
                // A policy may cover only the first name. An import would not have passed over that while it was free.
                if free == nil { obstacle = obstacle ?? advised(failure) }
            }
        }
        if let obstacle, item.members.contains(where: { $0.pair.key.content != nil }) { throw obstacle }
        return free.map { [$0] } ?? []
    }

    /// Asks with both credentials, because a denial does not show that the name is free.
    private func lookUp(_ name: String, for chain: CertificateChain) throws -> NameUse {
        let own: Result<NameUse, any Error> = Result { try access.signing.get().use(ofName: name, for: chain) }
        switch own {
        case .success(.sameKey(let key)):
            byPublicKey[chain.publicKeyInfo] = key
            return .sameKey(key)
        case .failure(let failure as CommandFailure) where !failure.endsRun:
            if failure.cause == .denied { deniedNames.insert(name) }
        case .failure(let error): throw error
        case .success: break
        }
        guard access.importing !== access.signing else { return try own.get() }
        let use: NameUse
        do {
            use = try access.importing.get().use(ofName: name, for: chain)
        } catch {
            guard case .success(let use) = own else { throw error }
            return use
        }
        if case .sameKey(let key) = use {
            byPublicKey[chain.publicKeyInfo] = key
            unseenKeys.append(key)
        }
        if case .free = use, case .success(let seen) = own { return seen }
        return use
    }

    private static func justImported(_ name: String) -> CommandFailure {
        CommandFailure(
            .temporary, "another server has just imported the key \"\(name)\"",
            remedy: "Run this command again when that server's adoption has finished.")
    }

    private static func mayBeDisabled(_ name: String, second: String, _ item: AdoptionPlan.Item) -> CommandFailure {
        let file: String = item.members[0].use.directive.value
        return CommandFailure(
            .refused, "the KMS hides the public key of a disabled version of \"\(name)\", which may be this site's key",
            remedy:
                "If it is, enable it, or give the site a new key. Otherwise run `kmsctl key import \(second.shellWord) --file \(file.shellWord)` as the administrator, and adopt the site again."
        )
    }

    /// Fails for what would prevent the import, or make its key useless.
    private func planImport(of item: AdoptionPlan.Item, as names: [String]) throws {
        guard let (content, path) = Self.keyFile(of: item) else {
            throw CommandFailure(
                .notFound, "slot \"\(access.slot.label)\" does not have its key",
                remedy: "Give this server the --group of that key, or select its slot with --slot."
            )
        }
        guard let name = names.first else {
            throw CommandFailure(
                .refused, "other keys have the name \"\(item.site.key)\" and its alternatives",
                remedy:
                    "As the administrator, import it under another name with `kmsctl key import`, and adopt the site again."
            )
        }
        let kms = try access.importing.get()
        if !isListed {
            var material: SobjectRequest = try material(content, from: path, kms)
            material.value?.withUnsafeMutableBytes { Secret.wipe($0) }
            material.name = name
            try kms.checkServesAllClients(material.objType)
            do { try kms.testImport(material) } catch let failure as CommandFailure { throw advised(failure) }
        }
        guard !deniedNames.contains(name) || access.slot.usesCloudIAM else {
            throw CommandFailure(
                .refused, "this server could not use its key under the name \"\(name)\", so it was not imported",
                remedy: access.slot.grant(of: [GrantedKey(name: name, id: nil)]))
        }
        newNames[item.chain.publicKeyInfo] = names
    }

    private static func keyFile(of item: AdoptionPlan.Item) -> (KeyFile, String)? {
        item.members.lazy.compactMap { use, pair in pair.key.content.map { ($0, use.directive.value) } }.first
    }

    private func key(of site: StoredSite) throws -> Sobject {
        if !isListed, byPublicKey[site.chain.publicKeyInfo] == nil { _ = try lookUp(site.key, for: site.chain) }
        guard let key = byPublicKey[site.chain.publicKeyInfo], key.canSign else {
            guard isListed || hasRenewer else {
                throw CommandFailure(
                    .notFound, "its current chain is for the key \"\(site.key)\", which is missing or disabled",
                    remedy: access.slot.remedies.unseenKey)
            }
            throw CommandFailure(
                .refused,
                "the KMS has the site \"\(site.key)\" for its names, but that site's key is disabled or revoked",
                remedy: "Enable that key, or run `kmsctl site rotate \(site.key.shellWord)`.")
        }
        return key
    }

    /// Says which of the existing keys only the importing credential sees.
    var lackOfAccess: CommandFailure? { unseenKeys.isEmpty ? nil : denial(of: unseenKeys) }

    // MARK: The import

    /// Imports the item's key, unless the KMS has it.
    func provideKey(for item: AdoptionPlan.Item) throws {
        let publicKey: [UInt8] = item.chain.publicKeyInfo
        guard byPublicKey[publicKey] == nil else { return }
        guard let (content, path) = Self.keyFile(of: item), let names = newNames[publicKey] else {
            throw CommandFailure.keyMismatch
        }
        do {
            byPublicKey[publicKey] = try create(content, from: path, names: names)
        } catch var failure as CommandFailure where failure.cause == .refusal(.nameTaken) {
            failure.remedy = "Run this command again."
            throw failure
        }
    }

    /// Fails once for all keys that the server's policy lacks, so that one change of it suffices.
    func checkAccess(to items: [AdoptionPlan.Item]) throws {
        guard !isListed else { return }
        let deadline = Deadline(milliseconds: importCount == 0 ? 0 : access.slot.grantDelaySeconds * 1_000)
        var denied: [CertificateChain] = try items.map(\.chain).filter(isDenied)
        while !denied.isEmpty, !deadline.isOver {
            Output.noteOnce(
                "waiting for up to \(access.slot.grantDelaySeconds) seconds, until the policy covers the new keys")
            Gate.pause(milliseconds: 2_000)
            denied = Array(try denied.drop { try !isDenied($0) })
        }
        let keys: [Sobject] = try denied.filter(isDenied).map(\.publicKeyInfo).unique.compactMap { byPublicKey[$0] }
        if !keys.isEmpty { throw denial(of: keys) }
    }

    /// Finds and tests the key as NGINX will. Other failures than a denial concern one site, and `key` reports them.
    private func isDenied(_ chain: CertificateChain) throws -> Bool {
        guard let known = byPublicKey[chain.publicKeyInfo], !tested.contains(chain.publicKeyInfo) else { return false }
        let kms = try access.signing.get()
        do {
            guard case .sameKey = try kms.use(ofName: known.originalName, for: chain) else { return true }
            try kms.testSignature(with: known)
            tested.insert(chain.publicKeyInfo)
            return false
        } catch let failure as CommandFailure where !failure.endsRun {
            return failure.cause == .denied
        }
    }

    private func denial(of keys: [Sobject]) -> CommandFailure {
        let granted: [GrantedKey] = keys.map { GrantedKey(name: (try? name(of: $0)) ?? $0.originalName, id: $0.kid) }
        let names: String = Output.firstFew(granted.map { "\"\($0.name)\"" })
        let start: String = importCount > 0 ? "the import is done, but" : "no import is needed, but"
        return CommandFailure(
            .refused, "\(start) this server cannot use the key \(names)", cause: .denied,
            remedy: "Give it access, and run this command again. It imports no key twice. "
                + access.slot.grant(of: granted))
    }

    /// Returns the key after a test signature with the credential of NGINX.
    func key(for item: AdoptionPlan.Item) throws -> Sobject {
        guard let key = byPublicKey[item.chain.publicKeyInfo] else { throw CommandFailure.keyMismatch }
        if !tested.contains(item.chain.publicKeyInfo) { try access.signing.get().testSignature(with: key) }
        return key
    }

    private func material(_ content: KeyFile, from path: String, _ kms: any KeyManager) throws -> SobjectRequest {
        var material: SobjectRequest = try ImportedKey(content, path: path).material
        material.keyOps = kms.siteKeyOperations
        return material
    }

    /// A server's own credential usually cannot import.
    private func advised(_ failure: CommandFailure) -> CommandFailure {
        guard failure.cause == .denied, access.file == nil else { return failure }
        var failure: CommandFailure = failure
        failure.remedy =
            access.slot.usesCloudIAM
            ? "Specify a credential that can import with --api-key-file. `kmsctl server add NAME --print` shows its policy."
            : "Specify a new file from `kmsctl server add`, or a credential that can import with --api-key-file."
        return failure
    }

    /// - Parameter names: the key's name, and optionally one for the case that it is taken.
    func create(_ content: KeyFile, from path: String, names: [String]) throws -> Sobject {
        let kms = try access.importing.get()
        var material = try material(content, from: path, kms)
        defer { material.value?.withUnsafeMutableBytes { Secret.wipe($0) } }
        func create(as name: String) throws -> Sobject {
            material.name = name
            let key = try kms.create(kms.request(material, group: nil))
            importCount += 1
            return key
        }
        do {
            return try create(as: names[0])
        } catch let failure as CommandFailure where failure.cause == .refusal(.nameTaken) && names.count > 1 {
            let other = try access.signing.get().existing(names[0])
            let isSame = try other != nil && other?.publicKeyInfo == ImportedKey(content, path: path).publicKeyInfo
            guard other == nil || !(hasRenewer || isSame) else { throw Self.justImported(names[0]) }
            return try create(as: names[1])
        } catch let failure as CommandFailure {
            throw advised(failure)
        }
    }
}
