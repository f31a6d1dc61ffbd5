// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport

extension OtherKMS: KeyManager {
    package func request(_ request: SobjectRequest, group: String?) throws -> SobjectRequest {
        let features = [
            ("--group", group != nil && group != slot.group), ("--description", request.description != nil),
            (
                "--id",
                request.customMetadata?[PKCS11Metadata.id] != nil && backend.administration?.storesAttributes != true
            ),
            ("--manageable", request.keyOps?.contains(.appManageable) == true),
            ("a key for one padding only", request.rsa?.signaturePolicy != nil && !hasFixedAlgorithms),
        ]
        if let (feature, _) = features.first(where: \.1) {
            throw CommandFailure(
                .input, "\(feature) requires Fortanix DSM or kmsd, but the configured backend is \"\(slot.backend)\"",
                remedy: "Omit it, or select another KMS with --slot.")
        }
        let name = request.name ?? ""
        guard request.objType != .certificate else { return request }
        if group == nil, hasDefaultGroup, let own = slot.group { try refuseDefault(group: own, id: nil) }
        try administer { try $0.check(KeySpecification(request)) }
        guard try administer({ try $0.wholeKey(named: name, deadline: deadline) }) == nil else {
            let isSoftDeleted: Bool = try storesChains && existing(name)?.state == .deleted
            let erasure: String =
                " The key is deleted or disabled; to erase it, run `kmsctl key delete --now \(name.shellWord)`."
            throw CommandFailure(
                .refused, "the key \"\(name)\" already exists", cause: .refusal(.nameTaken),
                remedy: "Choose another name." + (isSoftDeleted ? erasure : ""))
        }
        return request
    }

    package func generate(_ request: SobjectRequest) throws -> Sobject {
        if storesChains, let name = request.name, ContinuedKey.firstName(of: name) != name {
            throw CommandFailure(
                .input, "the name \"\(name)\" is reserved for a change of key type", remedy: "Choose another name.")
        }
        return try generateWithAnyName(request)
    }

    func generateWithAnyName(_ request: SobjectRequest) throws -> Sobject {
        created(try createWhole { try backend.generate(KeySpecification(request), deadline: deadline) }, request)
    }

    package func create(_ request: SobjectRequest) throws -> Sobject {
        created(try importKey(request, value: (request.value ?? Data()).withUnsafeBytes { Secret($0) }), request)
    }

    func importKey(_ request: SobjectRequest, value: Secret) throws -> KeyDescription {
        try createWhole { try backend.importKey(KeySpecification(request), value: value, deadline: deadline) }
    }

    /// A cloud creates a key in several requests, and bills a half-made one.
    private func createWhole(_ body: () throws -> KeyDescription) throws -> KeyDescription {
        try Interruption.deferring { try perform(body) }
    }

    /// These KMSs derive a key's operations from its type.
    private func created(_ key: KeyDescription, _ request: SobjectRequest) -> Sobject {
        let missing = (request.keyOps?.values ?? []).subtracting(key.operations.values).map(\.rawValue).sorted()
        if !missing.isEmpty { Output.note("with this KMS, the key lacks \(missing.joined(separator: ", "))") }
        return Sobject(key)
    }

    package func add(_ operations: KeyOperations, to key: Sobject) throws -> Sobject {
        guard !operations.contains(.appManageable) else {
            throw CommandFailure(
                .input, "--manageable requires kmsd, but the configured backend is \"\(slot.backend)\"",
                remedy: "Omit it. This KMS's policies decide who can change a key.")
        }
        try administer { try $0.add(operations, to: key.keyID, deadline: deadline) }
        return Sobject(try perform { try backend.describe(key.keyID, deadline: deadline) })
    }

    package func plans(for change: KeyChange, keys names: [String], allVersions: Bool) throws -> [KeyChangePlan] {
        let keyName = { (text: String) in self.backend.administration?.keyName(ofVersion: text) ?? text }
        let firstName = { (text: String) in ContinuedKey.firstName(of: keyName(text)) }
        if case .revoke = change {
            guard storesChains, allVersions || names.allSatisfy({ keyName($0) != $0 }) else {
                let version = storesChains ? " For an old version, specify NAME/VERSION." : ""
                throw CommandFailure(
                    .input, "revoking a key requires Fortanix DSM or kmsd",
                    remedy: "Use `kmsctl key disable`." + version)
            }
            return try names.map { name in
                var versions = try chainsByVersion(firstName(name)).versions
                // Transit stops a version together with all earlier ones.
                if !allVersions { versions = try Array(versions.prefix { $0.keyID.text != name }) + [key(name)] }
                let signing = versions.filter { $0.keyOps.contains(.sign) }
                return KeyChangePlan(targets: signing.map { KeyTarget(id: $0.keyID.text, name: $0.keyID.text) })
            }
        }
        if change.stopsKey { try names.forEach(refuseContinuation) }
        var selected: Set<String> = []
        // The first part is last, so that a repeat finds an interrupted deletion.
        let keys = try names.map { allVersions && keyName($0) != $0 ? firstName($0) : $0 }.flatMap {
            try partNames(ofKey: $0).reversed()
        }
        .map { KeyTarget(id: try wholeKey($0), name: $0) }
        .filter { selected.insert($0.id).inserted }
        return try keys.map { key in
            let name = keyName(key.id)
            // A key's name stops all its versions.
            guard !change.stopsKey || !selected.contains(name) else {
                return KeyChangePlan(targets: [key])
            }
            // A key's name enables only its newest version.
            let others = try administer { try $0.versionStates(of: name, deadline: deadline) }
                .dropLast(key.id == name ? 1 : 0)
                .filter { $0.isEnabled == change.stopsKey && selected.insert($0.id).inserted }.map(\.id)
            if allVersions { return KeyChangePlan(targets: others.map { KeyTarget(id: $0, name: $0) } + [key]) }
            return KeyChangePlan(
                targets: [key], remaining: others.map { RemainingKey(kid: $0, name: $0, relation: .version) })
        }
    }

    package func recovery(ofKey name: String) throws -> KeyRecovery {
        try administer {
            try $0.recovery(wholeKey: try wholeKey($0.keyName(ofVersion: name) ?? name), deadline: deadline)
        }
    }

    package func deletionNotice(of key: KeyTarget) -> String? {
        backend.administration?.deletionNotice(wholeKey: key.id)
    }

    package func apply(_ change: KeyChange, to key: KeyTarget) throws -> Sobject? {
        switch change {
        case .disable, .softDelete:
            try administer { try $0.setEnabled(false, wholeKey: key.id, deadline: deadline) }
            if change == .softDelete { try markChain(ofKey: key.id, isDeleted: true) }
        case .enable, .restore:
            try administer { try $0.setEnabled(true, wholeKey: key.id, deadline: deadline) }
            try markChain(ofKey: key.id, isDeleted: false)
        case .delete: try administer { try $0.delete(wholeKey: key.id, deadline: deadline) }
        case .revoke where storesChains && backend.administration?.keyName(ofVersion: key.id) != nil:
            try retire(KeyID(key.id))
        case .revoke, .scheduleDeletion:
            throw CommandFailure(.refused, "this KMS does not support the change", remedy: "Use `kmsctl key disable`.")
        }
        return nil
    }

    package func sign(_ input: [UInt8], with algorithm: SigningAlgorithm, key: Sobject) throws -> [UInt8] {
        try perform {
            try backend.sign(SignatureRequest(input, .standard(algorithm), key: key.keyID), deadline: deadline)
        }
    }

    func wholeKey(_ name: String) throws -> String {
        guard let id = try administer({ try $0.wholeKey(named: name, deadline: deadline) }) else {
            throw CommandFailure(
                .notFound, "there is no key \"\(name)\"\(slot.inKeyLocation)", remedy: slot.remedies.unseenKey)
        }
        return id
    }

    func administer<Result>(_ body: (any KeyAdministration) throws -> Result) throws -> Result {
        guard let administration = backend.administration else {
            throw CommandFailure(.refused, "kmsctl cannot manage keys in this KMS", remedy: "Use the KMS's own tool.")
        }
        return try perform { try body(administration) }
    }
}

extension KeySpecification {
    init(_ request: SobjectRequest) {
        self.init(name: request.name, type: request.objType ?? .other, operations: request.keyOps ?? [])
        binding = request.rsa?.binding.map { $0 == .rawPKCS1 ? $0 : AlgorithmBinding($0.scheme, $0.hash ?? .sha256) }
        curve = request.ellipticCurve
        bits = request.keySize ?? curve?.bits ?? request.value.map { $0.count * 8 }
        attributes["id"] = request.customMetadata?[PKCS11Metadata.id].flatMap(PercentCoding.decode)
    }
}
