// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSBackend
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// One credential's view of a KMS: the keys of a `Group`, or the versions of one P-256 key and one chain.
package final class MemoryKMS: KeyManager {
    package enum Operation: Sendable { case list, read, sign, create, store, endImports }

    /// One version of a key in a `Group`.
    package struct Key {
        package let name: String
        package let privateKey: PrivateKey
        package var operations: KeyOperations = [.sign, .verify]
        package var isEnabled = true
        /// A key in another group cannot be seen, but takes its name.
        package var isVisible = true
        /// The key that makes its signatures, if the KMS is broken.
        package var wrongSigner: PrivateKey?
        fileprivate let id = UUID().uuidString

        package init(_ name: String, _ privateKey: PrivateKey) {
            self.name = name
            self.privateKey = privateKey
        }
    }

    /// What several credentials share.
    package final class Group {
        /// A later key with the same name is a newer version.
        package var keys: [Key] = []
        /// The stored chains, by the name of their key.
        package var chains: [String: CertificateChain] = [:]
        package var renewer: RenewerRecord?
        package var backup: LastBackup?
        /// When all its keys were created.
        package static var creationTime: Int64 { 1_000_000_000 }

        package init() {}
    }

    package let group: Group
    package var isDenied: (Operation, _ name: String) -> Bool = { _, _ in false }
    package private(set) var hasEndedImports = false
    /// Whether a disabled key shows no public key, as in Google's KMS.
    package var hidesDisabledKeys = false
    package var versions: [PrivateKey] = []
    package var disabledVersions: Set<Int> = []
    package var stored: CertificateChain? {
        didSet {
            storedAt = now()
            if let stored { everStored.append(stored) }
        }
    }
    package var ending = KeyHistory.Ending.scheduled
    package var now: () -> Int64 = { Timestamp.now.seconds }
    /// Called before and after each request that changes the key "www" or its chain, and before each that reads them.
    package var onRequest: (_ isChange: Bool) throws -> Void = { _ in }
    package private(set) var revokedVersions: Set<Int> = []
    package private(set) var endDates: [Int: Int64] = [:]
    private var storedAt: Int64 = 0
    private var everStored: [CertificateChain] = []
    package var importedVersions: Set<Int> = []
    package var isExportable: Bool = true
    /// Objects beside the key and its chain, such as a renewer's record.
    package var others: [Sobject] = []
    package var canStore = true
    package var isAtFallbackNode = false
    package let hasVersionIDs = false
    package var isShared = false
    package var chainFolder: ChainFolder?
    package var hasPagedInventory = false
    package var hasFixedAlgorithms = false
    package let remedies = Configuration.Slot().remedies
    package let chainRemedy = ""

    /// A KMS in which every name outside the group means the key "www".
    package init() throws {
        group = Group()
        versions = [try PrivateKey.generateEC(.nistP256, in: TestContext.get())]
    }

    package init(_ group: Group) { self.group = group }

    private var visibleKeys: [Key] { group.keys.filter(\.isVisible) }

    private func isInGroup(_ name: String) -> Bool { versions.isEmpty || group.keys.contains { $0.name == name } }

    private func permit(_ operation: Operation, _ name: String = "") throws {
        guard isDenied(operation, name) else { return }
        throw CommandFailure(.refused, "the KMS denies the operation \"\(operation)\"", cause: .denied)
    }

    private static func nameTaken(_ name: String) -> CommandFailure {
        CommandFailure(.refused, "\"\(name)\" already exists", cause: .refusal(.nameTaken))
    }

    private func object(_ key: Key) throws -> Sobject {
        let kind = key.privateKey.kind
        var object = Sobject(
            kid: key.id, name: key.name, objType: kind.objectType, keyOps: key.operations, enabled: key.isEnabled)
        object.ellipticCurve = kind.curve
        object.origin = .external
        object.createdAt = Timestamp(seconds: Group.creationTime)
        if key.isEnabled || !hidesDisabledKeys { object.pubKey = Data(try key.privateKey.subjectPublicKeyInfo()) }
        return object
    }

    private func object(_ chain: CertificateChain, ofKey name: String, id: String) -> Sobject {
        let material = chain.material()
        var certificate = Sobject(kid: id, name: name + "-cert", objType: .certificate, keyOps: [])
        certificate.value = material.value
        certificate.customMetadata = material.customMetadata
        if name == "www" { certificate.createdAt = Timestamp(seconds: storedAt) }
        return certificate
    }

    private func object(_ renewer: RenewerRecord) throws -> Sobject {
        var record = Sobject(kid: "renewer", name: "web-renewer", objType: .opaque, keyOps: [])
        record.customMetadata = [RenewerRecord.field: try Output.compact(renewer)]
        record.creator = Creator(user: "admin")
        return record
    }

    private func object(_ index: Int) throws -> Sobject {
        var key = Sobject(
            kid: "\(index)", name: "www", objType: .ec, keyOps: isExportable ? [.sign, .export] : [.sign],
            enabled: !disabledVersions.contains(index), publicOnly: false)
        (key.ellipticCurve, key.pubKey) = (versions[index].kind.curve, Data(try versions[index].subjectPublicKeyInfo()))
        key.origin = importedVersions.contains(index) ? .external : .fortanixHSM
        if hasPagedInventory, index > 0 {
            key.links = ObjectLinks()
            key.links?.replaced = "\(index - 1)"
        }
        switch ending {
        case .scheduled:
            key.deactivationDate = endDates[index].map(Timestamp.init(seconds:))
            if let end = endDates[index], end <= now() { key.state = .deactivated }
            if revokedVersions.contains(index) { key.state = .compromised }
        case .immediate:
            if index <= (revokedVersions.union(endDates.keys).max() ?? -1) { key.keyOps = [.export] }
        }
        return key
    }

    private func changing<Value>(_ change: () throws -> Value) throws -> Value {
        try onRequest(true)
        let value = try change()
        try onRequest(true)
        return value
    }

    /// Returns a function that puts the key "www" and its chains back as they are now.
    package func backUp() -> () -> Void {
        let saved = (versions, stored, storedAt, everStored, revokedVersions, endDates)
        return { [self] in (versions, stored, storedAt, everStored, revokedVersions, endDates) = saved }
    }

    package func inventory() throws -> [Sobject] {
        try permit(.list)
        try onRequest(false)
        var objects = try versions.indices.map(object)
        if let stored { objects += [object(stored, ofKey: "www", id: "c")] + others }
        objects += try visibleKeys.map(object)
        objects += group.chains.map { object($0.value, ofKey: $0.key, id: "chain-" + $0.key) }
        if let renewer = group.renewer { objects.append(try object(renewer)) }
        return objects
    }

    package func key(_ name: String) throws -> Sobject {
        try permit(.read, name)
        try onRequest(false)
        if name == "www-cert", let stored { return object(stored, ofKey: "www", id: "c") }
        guard isInGroup(name) else { return try object(versions.count - 1) }
        guard let key = visibleKeys.last(where: { $0.name == name }) else {
            throw CommandFailure(.notFound, "there is no key \"\(name)\"")
        }
        return try object(key)
    }

    package func use(ofName name: String, for chain: CertificateChain) throws -> NameUse {
        guard let newest = try existing(name) else { return .free }
        if let key = try version(ofKey: name, for: chain) { return .sameKey(key) }
        return newest.pubKey == nil ? .disabledKey : .otherKey
    }

    package func request(_ material: SobjectRequest, group: String?) -> SobjectRequest { material }
    package func testImport(_ request: SobjectRequest) throws { try permit(.create, request.name ?? "") }

    package func create(_ request: SobjectRequest) throws -> Sobject {
        guard let name = request.name, let value = request.value else { throw Unsupported() }
        try permit(.create, name)
        if group.keys.contains(where: { $0.name == name }) { throw Self.nameTaken(name) }
        var key = Key(name, try PrivateKey(der: Secret(Array(value)), in: TestContext.get()))
        key.operations = request.keyOps ?? [.sign, .verify, .export]
        group.keys.append(key)
        return try object(key)
    }

    package func endImports() throws {
        try permit(.endImports)
        hasEndedImports = true
    }

    package func soleRenewer() -> RenewerRecord? { group.renewer }
    package func lastBackup() -> LastBackup? { group.backup }
    package func view(_ key: Sobject) -> KeyView { KeyView(key, token: "kms", group: nil) }
    package func close() {}
    package func certificateName(ofKey name: String) -> String? { name + "-cert" }
    package func checkRenewable(key name: String, rotates: Bool) {}
    package func chain(ofKey name: String) -> CertificateChain? { isInGroup(name) ? group.chains[name] : stored }
    package func chains(ofKey name: String) -> [CertificateChain] { chain(ofKey: name)?.history ?? [] }

    package func histories(ofKeys names: [String], among objects: [Sobject]) -> [String: KeyHistory] {
        let keys = Dictionary(grouping: objects.filter { $0.isPrivateKey && names.contains($0.name ?? "") }) {
            $0.name ?? ""
        }
        return keys.mapValues { versions in
            let name = versions[0].name ?? ""
            let known = isInGroup(name) ? chains(ofKey: name) : everStored
            return KeyHistory(versions: versions, ending: ending) { known }
        }
    }

    package func retire(_ version: Sobject, at time: Int64) throws {
        guard let index = Int(version.keyID.text) else { throw Unsupported() }
        try changing { endDates[index] = time }
    }

    package func plans(for: KeyChange, keys: [String], allVersions: Bool) throws -> [KeyChangePlan] {
        let signing = try versions.indices.suffix(allVersions ? .max : 1).map(object).filter { !$0.isRevoked }
        return [KeyChangePlan(targets: signing.map { KeyTarget(id: $0.keyID.text, name: "www") })]
    }

    package func apply(_ change: KeyChange, to key: KeyTarget) throws -> Sobject? {
        guard change == .revoke(isCompromised: true), let index = Int(key.id) else { throw Unsupported() }
        try changing { _ = revokedVersions.insert(index) }
        return nil
    }

    package func rotate(key name: String, to type: TLSKeyType?, keepsExport: Bool) throws -> Sobject {
        let curve = try type?.kind.curve ?? key(name).ellipticCurve ?? .nistP256
        let new = try PrivateKey.generateEC(curve, in: TestContext.get())
        if isInGroup(name) { group.keys.append(Key(name, new)) } else { try changing { versions.append(new) } }
        return try key(name)
    }

    package func sign(_ input: [UInt8], with algorithm: SigningAlgorithm, key: Sobject) throws -> [UInt8] {
        let name = key.name ?? ""
        try permit(.sign, name)
        guard isInGroup(name) else {
            try onRequest(false)
            let index = Int(key.kid ?? "") ?? 0
            guard try object(index).canSign else { throw CommandFailure(.refused, "the key \"\(name)\" cannot sign") }
            return try versions[index].sign(input, algorithm: algorithm)
        }
        guard let own = visibleKeys.first(where: { $0.id == key.kid }), try object(own).canSign else {
            throw CommandFailure(.refused, "the key \"\(name)\" cannot sign")
        }
        return try (own.wrongSigner ?? own.privateKey).sign(input, algorithm: algorithm)
    }

    package func store(certificate: SobjectRequest, replacing: Bool) throws -> Sobject {
        guard canStore else { throw CommandFailure(.unreachable, "the KMS is down") }
        let name = String((certificate.name ?? "").dropLast("-cert".count))
        try permit(.store, name)
        let chain = try CertificateChain(value: certificate.value, metadata: certificate.customMetadata)
        guard isInGroup(name) else {
            try changing { stored = chain.overwriting(stored) }
            return try key("www")
        }
        guard replacing || group.chains[name] == nil else { throw Self.nameTaken(name + "-cert") }
        group.chains[name] = chain.overwriting(group.chains[name])
        return try key(name)
    }

    package func version(ofKey name: String, for chain: CertificateChain) throws -> Sobject? {
        guard isInGroup(name) else { return try versions.indices.map(object).first(where: chain.isFor) }
        return try visibleKeys.filter { $0.name == name }.map(object).first(where: chain.isFor)
    }

    private struct Unsupported: Error {}

    package func generate(_ request: SobjectRequest) throws -> Sobject { throw Unsupported() }
    package func create(_: SobjectRequest, with: SobjectRequest) throws -> (key: Sobject, certificate: Sobject) {
        throw Unsupported()
    }
    package func add(_: KeyOperations, to: Sobject) throws -> Sobject { throw Unsupported() }
    package func recovery(ofKey name: String) -> KeyRecovery { .impossible }
    package func deletionNotice(of key: KeyTarget) throws -> String? { throw Unsupported() }
    package func servedObject(_ name: String) throws -> Sobject { throw Unsupported() }
    package func certificateObjects(_ name: String) throws -> [Sobject] { throw Unsupported() }
    package func allCertificates() throws -> [Sobject] { throw Unsupported() }
    package func sees(group: String?) throws -> Bool { throw Unsupported() }
    package func export(_ descriptor: SobjectDescriptor) throws -> Secret { throw Unsupported() }
}
