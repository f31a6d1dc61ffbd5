// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport

/// The renewer of a Transit mount. Transit stores only keys and chains, so its record is in the notes of one key's chain.
///
/// The key is addressed directly, because the setting `keys` and a policy that forbids listing would hide it.
struct TransitRenewer: RenewerEntry {
    /// It names only the renewer's folder, because a mount has one renewer.
    let groupName: String
    private(set) var record: RenewerRecord?
    private let kms: OtherKMS
    private let key: Sobject?
    /// Whether a key with a real certificate has that name.
    private var isForeign: Bool = false

    private static var keyName: String { RenewerRecord.transitKey }

    var groupID: String? { nil }
    var identity: String? { nil }
    var exists: Bool { record != nil }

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

    func checkIdentity() {}

    func credential(replacing: Bool) -> Secret? { nil }

    func publish(_ new: RenewerRecord) throws -> Bool {
        guard new != record else { return false }
        try store(Output.compact(new))
        return true
    }

    /// The key stays, so that the renewer's policy needs no permission to delete.
    func remove() throws { if exists { try store(nil) } }

    private func store(_ text: String?) throws {
        guard !isForeign else {
            throw CommandFailure(
                .refused, "the key \"\(Self.keyName)\" has a certificate, but the renewer's record needs that name",
                remedy: "Move that site to another key, and delete this one with `kmsctl key delete`.")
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
    private var canHoldRenewer: Bool { certificateName(ofKey: RenewerRecord.transitKey) != nil }

    package func newRenewerEntry(ofGroup name: String) throws -> any RenewerEntry {
        guard canHoldRenewer else { throw Self.lackOfCertificates }
        return try TransitRenewer(group: name, self)
    }

    package func soleRenewer() throws -> RenewerRecord? {
        try canHoldRenewer ? TransitRenewer(group: "", self).record : nil
    }
}
