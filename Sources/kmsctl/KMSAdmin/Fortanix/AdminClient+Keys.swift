// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport

extension AdminClient: KeyManager {
    package var hasVersionIDs: Bool { false }
    package var hasFixedAlgorithms: Bool { false }
    package var hasPagedInventory: Bool { true }

    package func inventory() throws -> [Sobject] { try all(where: [("show_pub_key", "true"), ("show_value", "true")]) }

    package func request(_ material: SobjectRequest, group: String?) throws -> SobjectRequest {
        var request = material
        request.groupID = try self.group(group, isForKey: material.objType != .certificate)
        request.rsa = Self.rules(for: material)
        return request
    }

    /// The rules for paddings of a new RSA key. Whoever lets a key decrypt lets it do so with any
    /// padding, as the module does for keys that it makes: by the API's default only OAEP would work.
    private static func rules(for key: SobjectRequest) -> RSAOptions? {
        guard key.objType == .rsa, key.keyOps?.contains(.decrypt) ?? false else { return key.rsa }
        var options = key.rsa ?? RSAOptions()
        options.encryptionPolicy = [RSAOptions.Policy(padding: nil)]
        return options
    }

    package func generate(_ request: SobjectRequest) throws -> Sobject {
        let doing = "generating " + (request.name.map { "\"\($0)\"" } ?? "a transient key")
        return try send(.post, "/crypto/v1/keys", body: request, doing: doing, as: Sobject.self)
    }

    package func rotate(key name: String, to type: TLSKeyType?, keepsExport: Bool) throws -> Sobject {
        let old = try key(name)
        guard old.objType != .certificate else {
            throw CommandFailure(
                .refused, "\"\(name)\" is a certificate, which cannot be generated",
                remedy: "Use `kmsctl cert renew` or `kmsctl cert import --replace`.")
        }
        var request = type?.material ?? SobjectRequest()
        var operations = old.keyOps.values.subtracting(keepsExport ? [] : [.export])
        if let type, type.family != old.objType {
            operations.formIntersection(siteKeyOperations.values.union([.export]))
        }
        if !keepsExport || type != nil { request.keyOps = KeyOperations(operations) }
        return try rekey(old, RekeyRequest(object: request), doing: "rotating \"\(name)\"")
    }

    package func add(_ operations: KeyOperations, to key: Sobject) throws -> Sobject {
        if !operations.values.isSubset(of: key.keyOps.values) {
            try requireKmsd(for: "adding an operation to an object", remedy: Self.newObjectRemedy)
        }
        var request = SobjectRequest()
        request.keyOps = KeyOperations(key.keyOps.values.union(operations.values))
        // kmsctl's signing keys have the API's default policy, which would allow only OAEP.
        if !key.keyOps.contains(.decrypt), !key.keyOps.contains(.unwrapKey) {
            var wanted = request
            wanted.objType = key.objType
            request.rsa = Self.rules(for: wanted)
        }
        return try send(.patch, path(of: key), body: request, doing: "updating \"\(key.name ?? "")\"", as: Sobject.self)
    }

    package func removeExport(from key: Sobject) throws -> Sobject {
        var request: SobjectRequest = SobjectRequest()
        request.keyOps = KeyOperations(key.keyOps.values.subtracting([.export]))
        return try send(.patch, path(of: key), body: request, doing: "updating \"\(key.name ?? "")\"", as: Sobject.self)
    }

    /// Creates an object under the name of `old`, which the KMS renames.
    func rekey(_ old: Sobject, _ request: RekeyRequest, doing: String) throws -> Sobject {
        try requireManageable(old)
        var request = request
        (request.object.name, request.object.objType) = (old.name, request.object.objType ?? old.objType)
        // By default, DSM copies the ID to the new key.
        if request.object.customMetadata == nil, old.metadataWithoutID != old.customMetadata {
            request.object.customMetadata = old.metadataWithoutID
        }
        return try send(.post, "/crypto/v1/keys/rekey", body: request, doing: doing, as: Sobject.self)
    }

    func requireManageable(_ object: Sobject) throws {
        guard case .app = identity, !object.keyOps.contains(.appManageable) else { return }
        throw CommandFailure(
            .refused, "apps cannot replace \"\(object.name ?? "")\", because it lacks APPMANAGEABLE",
            remedy: try manageableRemedy(for: object.name ?? ""))
    }

    private static var newObjectRemedy: String {
        "DSM can only remove operations. Generate or import a new object with --operations or --manageable."
    }

    /// How an object becomes one that apps can replace.
    package func manageableRemedy(for name: String) throws -> String {
        try isKmsd() ? "As a user, run `kmsctl key update \(name.shellWord) --manageable`." : Self.newObjectRemedy
    }

    package func sign(_ input: [UInt8], with algorithm: SigningAlgorithm, key: Sobject) throws -> [UInt8] {
        let request = SignRequest(input, algorithm, key: key.descriptor(""))
        let doing = "signing with \"\(key.name ?? "")\""
        return Array(try send(.post, "/crypto/v1/sign", body: request, doing: doing, as: SignResponse.self).signature)
    }

    package func path(of key: Sobject) -> String { path(ofKey: key.keyID.text) }

    package func path(ofKey kid: String) -> String { "/crypto/v1/keys/\(Self.escaped(kid))" }

    // MARK: Deletion

    package func deletionNotice(of key: KeyTarget) throws -> String? { try usageNotice(of: key) }

    /// Says when the key was last used; nil if it never was.
    package func usageNotice(of key: KeyTarget) throws -> String? {
        // The audit log also has the import, which is no use. Once it is read, the KMS has counted all uses.
        let recorded = lastUse(of: key.id)
        let counted = try (key.object ?? info(SobjectDescriptor(kid: key.id))).lastusedAt
        // The count outlives records that have left for archives.
        guard counted?.seconds != 0, let use = recorded ?? counted.map(Self.ago) else { return nil }
        return "\"\(key.name)\" was last used \(use)"
    }

    /// nil: never, or the audit log is not for this user.
    private func lastUse(of kid: String) -> String? {
        var filter = AuditFilter()
        filter.add("object_id", kid)
        filter.add("action_type", AuditAction.cryptoOperation.rawValue)
        filter.add("severity", AuditSeverity.info.rawValue)
        guard let response = try? AuditPages(client: self, filter: filter).newest(),
            let record = response.hits.first?.source
        else { return nil }
        guard let time = Timestamp(iso8601: record.time) else { return "at \(record.time): \(record.message)" }
        // An archived signature can be later than a management record.
        if let archived = response.archivedBefore, time <= archived { return nil }
        return "\(Self.ago(time)): \(record.message)"
    }

    private static func ago(_ time: Timestamp) -> String {
        Output.duration(seconds: max(0, Timestamp.now.seconds - time.seconds)) + " ago"
    }
}
