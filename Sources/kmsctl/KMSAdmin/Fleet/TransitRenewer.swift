// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSFleet
import KMSModel
import KMSSupport

/// The renewer of a Transit mount. Transit stores only keys and chains, so its record is in the notes of one key's chain.
///
/// The key is addressed directly, because the setting `keys` and a policy that forbids listing would hide it.
struct TransitRenewer: RenewerEntry {
    let groupName: String
    private(set) var record: RenewerRecord?
    private let kms: OtherKMS
    private let key: Sobject?
    /// Whether a key with a real certificate has that name.
    private var isForeign: Bool = false
    private var hasRole: Bool = false

    private static var keyName: String { RenewerRecord.transitKey }

    var groupID: String? { nil }
    var identity: String? { holder.map { RenewerRecord.name(ofGroup: $0.group) } }
    var exists: Bool { record != nil || hasRole }

    /// Only an administrator creates a role for it. Otherwise it uses the module's credential, as in a pod.
    private var holder: RoleHolder? {
        kms.isAdministrator ? RoleHolder(.renewer, name: groupName, group: groupName) : nil
    }

    init(group: String, _ kms: OtherKMS) throws {
        groupName = group
        self.kms = kms
        let objects: [Sobject]
        do {
            objects = try kms.backend.keys(named: Self.keyName, deadline: kms.deadline).map { Sobject($0) }
        } catch {
            throw CommandFailure(error, kms.slot) { _ in "Let the policy read the key \"\(Self.keyName)\"." }
        }
        key = objects.last(where: \.isPrivateKey)
        guard let stored = objects.last(where: { $0.objType == .certificate }) else { return }
        let chain: CertificateChain = try CertificateChain(value: stored.value, metadata: stored.customMetadata)
        isForeign = !chain.isPlaceholder || chain.notes.site != nil
        record = RenewerRecord(text: chain.notes.renewer)
    }

    /// The entry for a command that changes it.
    fileprivate static func withRole(group: String, _ kms: OtherKMS) throws -> TransitRenewer {
        var entry: TransitRenewer = try TransitRenewer(group: group, kms)
        if let holder = entry.holder {
            entry.hasRole = try kms.withRoles { try $0.holders(deadline: kms.deadline) }.contains(holder)
        }
        return entry
    }

    func checkIdentity() throws {
        if let holder { try kms.withRoles { try $0.checkNames(of: holder, deadline: kms.deadline) } }
    }

    func credential(replacing: Bool, saved: Secret?) throws -> Secret? {
        guard let holder else { return nil }
        return try kms.withRoles { roles in
            var kept: Secret?
            if hasRole, !replacing, let saved,
                try roles.accepts(saved, as: .renewal, of: holder, deadline: kms.deadline)
            {
                kept = saved
            }
            if hasRole, kept == nil { try roles.delete(holder, deadline: kms.deadline) }
            try roles.create(holder, deadline: kms.deadline)
            try kms.enableReports(for: holder)
            return try kept ?? roles.issue(.renewal, of: holder, seconds: nil, deadline: kms.deadline)
        }
    }

    func permit(_ authority: Authority) throws {
        guard let holder, hasRole else { return }
        try kms.withRoles { try $0.permit(holder, toSignAs: authority.name, deadline: kms.deadline) }
    }

    func connection() throws -> SavedConnection {
        guard let holder else { return SavedConnection(kms.slot) }
        if let cause = try kms.causeOfMissingNodes() {
            Output.noteOnce("warning: the renewer may lack nodes of the cluster: \(cause)")
        }
        return try kms.connection(of: holder)
    }

    func publish(_ new: RenewerRecord) throws -> Bool {
        guard new != record else { return false }
        try store(Output.compact(new))
        return true
    }

    /// The key stays, so that the renewer's policy needs no permission to delete.
    func remove() throws {
        if hasRole, let holder { try kms.withRoles { try $0.delete(holder, deadline: kms.deadline) } }
        if record != nil { try store(nil) }
    }

    private func store(_ text: String?) throws {
        guard !isForeign else {
            throw CommandFailure(
                .refused, "the key \"\(Self.keyName)\" has a certificate, but the renewer's record needs that name",
                remedy: "Move that site to another key, and delete this one with `kmsctl key delete --now`.")
        }
        let key: Sobject = try key ?? generateKey()
        var chain: CertificateChain = try .placeholder(
            for: key.publicKeyInfo ?? [], names: [], rules: CertificateRules())
        chain.notes.renewer = text
        try kms.set(chain, of: key)
    }

    private func generateKey() throws -> Sobject {
        var request: SobjectRequest = SobjectRequest()
        request.name = Self.keyName
        request.objType = .ec
        request.ellipticCurve = .nistP256
        request.keyOps = kms.siteKeyOperations
        return try kms.generate(request)
    }
}

extension OtherKMS {
    private var canHoldRenewer: Bool { storesChains }

    package func renewerEntry(ofGroup name: String) throws -> (any RenewerEntry)? {
        guard canHoldRenewer else { return FolderRenewer(groupName: name, slot: slot) }
        try refuseAuthorityGroup(name)
        if isAdministrator, try selectedGroup() == nil { return nil }

        return try TransitRenewer.withRole(group: name, self)
    }

    package func newRenewerEntry(ofGroup name: String) throws -> any RenewerEntry {
        try withRoles { try $0.checkNames(of: RoleHolder(.renewer, name: name, group: name), deadline: deadline) }
        try createSelectedGroup()
        return try TransitRenewer.withRole(group: name, self)
    }

    package func soleRenewer() throws -> RenewerRecord? {
        try canHoldRenewer ? TransitRenewer(group: "", self).record : nil
    }
}
