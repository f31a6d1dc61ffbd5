// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSClient
import KMSModel
import KMSSupport

extension OtherKMS {
    package func rotate(key name: String, to type: TLSKeyType?, keepsExport: Bool) throws -> Sobject {
        let old = try existing(name)
        guard old?.enabled != false else {
            throw CommandFailure(.refused, "this KMS cannot rotate a disabled key", remedy: "Enable it first.")
        }
        if let old, let type, !old.has(type) {
            return try continueKey(name, as: type, isExportable: keepsExport && old.keyOps.contains(.export))
        }
        let newest = try wholeKey(partNames(ofKey: name).last ?? name)
        let new = Sobject(try administer { try $0.rotate(wholeKey: newest, deadline: deadline) })
        guard let old else { return new }
        guard old.customMetadata?[ContinuedKey.firstKeyAttribute] == nil else { return try key(name) }
        try moveLabel(from: old, to: new, ofKey: name)
        return new
    }

    private func continueKey(_ name: String, as type: TLSKeyType, isExportable: Bool) throws -> Sobject {
        var material = type.material
        material.name = try continuedKey(ContinuedKey.firstName(of: name)).nextName
        material.keyOps = KeyOperations(siteKeyOperations.values.union(isExportable ? [.export] : []))
        do {
            _ = try generateWithAnyName(request(material, group: slot.group))
        } catch var failure as CommandFailure where failure.cause == .refusal(.nameTaken) {
            let taken = (material.name ?? "").shellWord
            failure.remedy = "It was imported. Find out by whom, and erase it: `kmsctl key delete --now \(taken)`."
            throw failure
        }
        let new = try key(name)
        guard new.has(type) else {
            throw CommandFailure(
                .refused, "the key \"\(material.name ?? "")\" is generated, but this login cannot read it",
                remedy: "Let its policy read and use \(ContinuedKey.pattern(of: name)) too.")
        }
        return new
    }

    private func moveLabel(from old: Sobject, to new: Sobject, ofKey name: String) throws {
        let objects = SlotObjects(backend, of: slot, keys: SlotKeys(backend, of: slot), context: try ToolContext.get())
        do {
            try perform { try objects.moveLabel(from: old.keyID, to: new.keyID, deadline: deadline) }
        } catch var failure as CommandFailure {
            failure.message = "the key is rotated, but its label stays with the old version: \(failure.message)"
            failure.remedy = "Select the new version by the label \"\(name)\"."
            throw failure
        }
        guard old.hasProgramsNames else { return }
        let stored = try existing(name)?.customMetadata?[PKCS11Metadata.label].flatMap(PercentCoding.decode)
        let label = stored.map { String(decoding: $0, as: UTF8.self) } ?? name
        Output.note(
            "an ID that a program gave the key stays with the old version; select the new version by the label \"\(label)\""
        )
    }

    /// The keys of this KMS that have the versions of one name, the oldest first.
    func partNames(ofKey name: String) throws -> [String] {
        guard storesChains, backend.administration?.keyName(ofVersion: name) == nil else { return [name] }
        return try continuedKey(name).parts.map(\.name)
    }

    /// Without one of its continuations, a key would lose all later versions.
    func refuseContinuation(named name: String) throws {
        let first = ContinuedKey.firstName(of: name)
        guard first != name, try partNames(ofKey: first).contains(name) else { return }
        throw CommandFailure(
            .refused, "\"\(name)\" holds versions of the key \"\(first)\"",
            remedy: "Name \(first.shellWord), which includes them.")
    }

    private func continuedKey(_ name: String) throws -> ContinuedKey {
        try ContinuedKey(name, continuation(named: name), read: continuation)
    }

    /// Returns nothing if a policy names single keys, and not this one.
    func continuation(named name: String) throws -> [KeyDescription] {
        do {
            return try backend.keys(named: name, deadline: deadline)
        } catch {
            guard error.kind == .forbidden else { throw CommandFailure(error, slot, remedy: \.listing) }
            return []
        }
    }

    package func retire(_ version: Sobject, at time: Int64) throws { try retire(version.keyID) }

    func retire(_ version: KeyID) throws {
        let part = backend.administration?.keyName(ofVersion: version.text) ?? version.text
        let replaced = try continuedKey(ContinuedKey.firstName(of: part)).parts.dropLast().first { $0.name == part }
        // See `ContinuedKey.withoutSpare`.
        if replaced?.objects.last(where: \.type.isAsymmetric)?.id == version {
            _ = try administer { try $0.rotate(wholeKey: part, deadline: deadline) }
        }
        try administer { try $0.retire(through: version, deadline: deadline) }
    }

    /// Gives the name of a removed site to a new version, because OpenBao cannot free it without erasing the key.
    package func replaceDeletedKey(_ old: Sobject, as type: TLSKeyType) throws {
        let name: String = name(of: old)
        guard !old.keyOps.contains(.export) else {
            throw CommandFailure(
                .refused, "a removed site had the exportable key \"\(name)\", so a new version would be exportable too",
                remedy:
                    "Choose another name with --key, or erase that key: `kmsctl key delete --now \(name.shellWord)`.")
        }
        let parts = try partNames(ofKey: name)
        do {
            for part in parts { try administer { try $0.setEnabled(true, wholeKey: part, deadline: deadline) } }
        } catch var failure as CommandFailure where failure.cause == .denied {
            failure.message = "a removed site had the key \"\(name)\": \(failure.message)"
            failure.remedy = "Run this command as the administrator, or choose another name with --key."
            throw failure
        }
        do {
            let versions = try chainsByVersion(name).versions.filter { $0.keyOps.contains(.sign) }
            _ = try rotate(key: name, to: type, keepsExport: false)
            for version in versions where !old.enabled { try retire(version.keyID) }
        } catch {
            for part in parts where !old.enabled {
                try? administer { try $0.setEnabled(false, wholeKey: part, deadline: deadline) }
            }
            throw error
        }
    }
}

extension Sobject {
    /// Whether a PKCS#11 program has chosen an ID or a label that the KMS does not know the key by.
    fileprivate var hasProgramsNames: Bool {
        let own = [kid, name].compactMap(\.self).map { PercentCoding.encode($0.utf8) }
        return [PKCS11Metadata.id, PKCS11Metadata.label].compactMap { customMetadata?[$0] }.contains {
            !own.contains($0)
        }
    }
}
