// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// A KMS without Fortanix's API as the destination of a copy. Its backend wraps each import, if the KMS supports that.
package final class BackendDestination: CopyDestination {
    private let other: OtherKMS
    /// The keys by label. One listing replaces a search per key, which AWS KMS would answer with a listing each.
    private var keys: [String: Sobject] = [:]
    package private(set) var isGroupMissing: Bool = false

    /// - Parameter isDryRun: whether a missing group stays missing.
    package init(_ target: Target, _ options: ConnectionOptions, group: String?, isDryRun: Bool) throws {
        guard group == nil || target.slot.group != nil else {
            throw CommandFailure(.input, "the destination has no groups", remedy: "Omit --to-group.")
        }
        guard target.slot.keys.isEmpty else {
            throw CommandFailure(
                .input, "the keys setting hides what the destination already has", remedy: "Use a slot without it.")
        }
        other = try OtherKMS(group.map(target.inGroup) ?? target, options)
        if target.isAdministrator, try other.selectedGroup() == nil {
            Output.note("the Transit mount \(other.slot.group ?? "") \(isDryRun ? "would be" : "is") created")
            isGroupMissing = isDryRun
            guard !isGroupMissing else { return }
            try other.createSelectedGroup()
        }
        for key in try other.objects() where key.objType != .certificate {
            let view = other.view(key)
            keys[view.label ?? view.name ?? ""] = key
        }
    }

    package var kms: any KeyManager { other }

    package var hasCertificateObjects: Bool { false }

    package func object(named name: String) -> Sobject? { keys[name] }

    package func check(_ request: SobjectRequest) throws {
        try other.administer { try $0.check(KeySpecification(storable(request))) }
    }

    package func prepare(_ request: SobjectRequest) throws {
        try other.administer { try $0.prepareImport(KeySpecification(storable(request)), deadline: other.deadline) }
    }

    package func test(_ body: () throws -> Bool?) throws -> Bool? { try body() }

    package func create(_ request: SobjectRequest, value: Secret, isSecret: Bool) throws -> Sobject {
        Sobject(try other.importKey(storable(request), value: value))
    }

    /// The clouds only disable a version. Transit retires an older one, but stops the newest only with the whole key.
    package func needsRevocation(_ key: Sobject) -> Bool { key.canSign }

    package func revoke(_ key: Sobject) throws {
        var id = key.keyID.text
        if other.storesChains, let name = other.backend.administration?.keyName(ofVersion: id) {
            guard try other.key(name).keyID == key.keyID else { return try other.retire(key, at: 0) }
            id = name
        }
        for target in try other.plans(for: .disable, keys: [id], allVersions: false).flatMap(\.targets) {
            _ = try other.apply(.disable, to: target)
        }
    }

    private func versionImport() throws -> any VersionImport {
        if let importer = other.backend.administration as? any VersionImport { return importer }
        throw CommandFailure(
            .refused, "the destination has an older version with this name, and cannot import another one",
            remedy: "Copy it alone, under another name, with --to-name.")
    }

    package func checkNewVersion(of key: Sobject, like original: Sobject) throws {
        _ = try versionImport()
        guard key.kind?.name != original.kind?.name else { return }
        throw CommandFailure(
            .refused, "the destination has an older version with this name, and cannot change its type",
            remedy: "Copy it alone, under another name, with --to-name.")
    }

    package func createVersion(of key: Sobject, _ request: SobjectRequest, value: Secret) throws -> Sobject {
        let importer: any VersionImport = try versionImport()
        let specification: KeySpecification = KeySpecification(storable(request))
        let version: Sobject = Sobject(
            try other.perform { try importer.importVersion(specification, value: value, deadline: other.deadline) })
        keys[request.name ?? ""] = version
        return version
    }

    private func storable(_ request: SobjectRequest) -> SobjectRequest {
        var request = request
        if other.backend.administration?.storesAttributes != true { request.customMetadata = nil }
        return request
    }

    package func matches(_ key: Sobject, value: Secret) throws -> Bool? {
        let (backend, deadline) = (other.backend, other.deadline)
        return try other.perform { () -> Bool? in
            if key.objType == .hmac {
                return try matchesHMAC(value) {
                    try backend.mac($0, with: .hmac($1), key: key.keyID, deadline: deadline)
                }
            }
            guard key.objType == .aes, backend.capabilities.contains(.openAESGCM) else { return nil }
            let context = try ToolContext.get()
            let iv = try Random.bytes(12, in: context)
            let sealed = try SymmetricCipher.encrypt(Secret(iv), .aes, .gcm, key: value, iv: iv, in: context)
            do {
                return try backend.decrypt(
                    Ciphertext(sealed.ciphertext, tag: sealed.tag),
                    with: .symmetric(.aes, .gcm, iv: iv, associatedData: [], tagLength: 16), key: key.keyID,
                    deadline: deadline) == Secret(iv)
            } catch let error as BackendError where error.kind == .invalid {
                return false
            }
        }
    }
}
