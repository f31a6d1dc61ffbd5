// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// One run of `kmsctl key copy`. It keeps no state: a repeated run verifies what is there, and copies the rest.
final class KeyTransfer {
    private enum Status: String, CaseIterable {
        case copied, present, skipped, failed
        case wouldCopy = "would_copy"

        var text: String { self == .wouldCopy ? "would be copied" : self == .present ? "already present" : rawValue }
    }

    private typealias Outcome = (status: Status, detail: String?)

    private let command: KeyCopy
    private let source: AdminClient
    private let destination: any CopyDestination
    /// The source's active certificates. The one that expires last is first, because a key version holds only one.
    private let certificates: [(object: Sobject, chain: CertificateChain)]
    /// The destination names of the private keys that this run has handled, by their public keys.
    private var keyNames: [[UInt8]: [String]] = [:]
    private let chains: [String?: CertificateChain]

    init(_ command: KeyCopy, from source: AdminClient, to destination: any CopyDestination) throws {
        (self.command, self.source, self.destination) = (command, source, destination)
        let objects = try source.allCertificates().filter(\.isUsable).map(source.withValue)
        let authorities = objects.compactMap(\.certificate).filter(\.isAuthority)
        certificates = objects.compactMap { object in
            (try? CertificateChain(value: object.value, metadata: object.customMetadata, candidates: authorities))
                .map { (object: object, chain: $0) }
        }.sorted { $0.chain.expiry > $1.chain.expiry }
        chains = Dictionary(certificates.map { ($0.object.kid, $0.chain) }) { first, _ in first }
    }

    func run() throws {
        let objects = try selection()
        var counts: [Status: Int] = [:]
        for (index, object) in objects.enumerated() {
            let outcome: Outcome
            do {
                outcome = try copy(object)
            } catch let failure as CommandFailure where ![.unreachable, .unauthenticated].contains(failure.code) {
                outcome = (.failed, failure.sentence)
            } catch var failure as CommandFailure {
                failure.message += "; stopped at \"\(object.name ?? "")\", so run the command again to continue"
                throw failure
            }
            counts[outcome.status, default: 0] += 1
            if command.options.json {
                try Output.line(["name": object.name, "status": outcome.status.rawValue, "detail": outcome.detail])
            } else {
                let parts = [object.name, outcome.status.text, outcome.detail].compactMap(\.self)
                Output.print(Output.printable("[\(index + 1)/\(objects.count)] " + parts.joined(separator: ": ")))
            }
        }
        let summary = Status.allCases.compactMap { status in counts[status].map { "\($0) \(status.text)" } }
            .joined(separator: ", ")
        guard counts[.failed] == nil else {
            throw CommandFailure(.refused, summary, remedy: "Fix the failures above, and run the command again.")
        }
        if !command.options.json { Output.print(summary.isEmpty ? "The group is empty." : summary + ".") }
    }

    /// The selected keys, then their certificates and the selected ones.
    private func selection() throws -> [Sobject] {
        let chosen =
            try command.group.map { try source.allByName(Sobject.self, where: [("group_id", try source.groupID($0))]) }
            ?? command.names.map { try source.key($0) }
        let publicKeys = Set(chosen.filter(\.isPrivateKey).compactMap(\.publicKeyInfo))
        // Anyone can import a certificate for a key into another group.
        let groups = Set(chosen.map(\.groupID))
        let own = certificates.filter {
            publicKeys.contains($0.chain.publicKeyInfo) && groups.contains($0.object.groupID)
        }
        var seen: Set<String?> = []
        return (chosen.filter { $0.objType != .certificate } + own.map(\.object) + chosen).filter {
            seen.insert($0.kid).inserted
        }
    }

    private func copy(_ object: Sobject) throws -> Outcome {
        let isNamed = command.group == nil
        guard object.isUsable else { return (isNamed ? .failed : .skipped, "it is disabled or not active") }
        guard object.links?.replacement == nil || isNamed else {
            return (.skipped, "a rotation replaced it; to copy it, specify its name and --to-name")
        }
        let isCertificate = object.objType == .certificate
        if isCertificate, !destination.hasCertificateObjects { return try attach(object) }
        let name = newName(of: object) ?? object.name ?? ""
        let outcome = try copy(try source.withValue(object), as: name)
        if object.isPrivateKey, let info = object.publicKeyInfo { keyNames[info, default: []].append(name) }
        return outcome
    }

    /// With --to-name, KEY-cert follows its key, because renewal finds it by that name.
    private func newName(of object: Sobject) -> String? {
        guard let new = command.toName, let old = command.names.first else { return nil }
        if object.objType != .certificate || object.name == old || object.kid == old { return new }
        return object.name == source.certificateName(ofKey: old) ? source.certificateName(ofKey: new) : nil
    }

    private func copy(_ object: Sobject, as name: String) throws -> Outcome {
        var request = request(for: object, name: name)
        if object.objType == .rsa, object.keyOps.contains(.sign) { try command.padding.apply(to: &request) }
        if let existing = try destination.object(named: name) {
            let detail = try verify(existing, is: object, value: nil)
            if command.padding.padding != nil, let binding = existing.rsa?.binding,
                binding.scheme != request.rsa?.binding?.scheme ?? binding.scheme
            {
                throw CommandFailure(
                    .refused, "the copy exists, but allows only \(binding.scheme.rawValue)",
                    remedy: "Use --to-name for a second copy.")
            }
            return (.present, detail)
        }
        try destination.check(request)
        let publicValue = object.objType == .certificate ? object.value : object.publicOnly ? object.pubKey : nil
        guard publicValue != nil || object.keyOps.contains(.export) else {
            throw CommandFailure(.refused, "it is not exportable", remedy: "Run `kmsd allow-export` on kmsd's machine.")
        }
        guard !command.dryRun else {
            // Support depends on the KMS's version and its OpenSSL, and only an import would show it.
            let set = ParameterSet.of(object.objType, bits: object.keySize)
            return (.wouldCopy, set.map { "only if the destination supports \($0.name), which a dry run cannot test" })
        }
        let value = try publicValue.map { Secret($0) } ?? source.export(object.descriptor(name))
        let copy = try destination.create(request, value: value, isSecret: publicValue == nil)
        if let binding = copy.rsa?.binding, binding.nginxDirectives != nil {
            Output.note("\(name): \(binding.explanation)")
        }
        return (.copied, try verify(copy, is: object, value: value))
    }

    private func request(for object: Sobject, name: String) -> SobjectRequest {
        var request = SobjectRequest()
        (request.name, request.description, request.objType) = (name, object.description, object.objType)
        (request.keySize, request.ellipticCurve, request.rsa) = (object.keySize, object.ellipticCurve, object.rsa)
        (request.customMetadata, request.deactivationDate) = (object.customMetadata, object.deactivationDate)
        // Export is the only way to read an opaque object or a secret.
        let keepsExport = command.exportable || [.opaque, .secret].contains(object.objType)
        request.keyOps = KeyOperations(object.keyOps.values.subtracting(keepsExport ? [] : [.export]))
        return request
    }

    /// Says how the copy was verified.
    ///
    /// - Parameter value: the original's value, if it has been exported.
    private func verify(_ copy: Sobject, is original: Sobject, value: Secret?) throws -> String {
        let conflict = CommandFailure(
            .refused, "the destination has a different object with this name",
            remedy: "Copy it alone, under another name, with --to-name.")
        guard copy.objType == original.objType else { throw conflict }
        if original.objType == .certificate {
            guard copy.value == original.value else { throw conflict }
            return "same content"
        }
        if let info = original.publicKeyInfo {
            guard copy.publicKeyInfo == info, copy.isPrivateKey || original.publicOnly else { throw conflict }
            guard original.isPrivateKey, original.keyOps.contains(.sign), !command.dryRun else {
                return "same public key"
            }
            return try destination.kms.testSignature(with: copy) ? "verified by a signature" : "same public key"
        }
        if let checkValue = copy.kcv, let wanted = original.kcv {
            guard checkValue.lowercased() == wanted.lowercased() else { throw conflict }
            return "same check value"
        }
        guard !command.dryRun, original.keyOps.contains(.export),
            let isSame = try destination.matches(copy, value: try value ?? source.export(original.descriptor("")))
        else { return "not verified" }
        guard isSame else { throw conflict }
        return "verified by a test operation"
    }

    /// Stores a certificate with its keys. One that they already have may be newer, and stays.
    private func attach(_ object: Sobject) throws -> Outcome {
        let kms = destination.kms
        guard kms.certificateName(ofKey: "") != nil else {
            return (.skipped, "kmsctl stores no certificates in the destination")
        }
        guard let chain = chains[object.kid], let names = keyNames[chain.publicKeyInfo] else {
            return (.skipped, "the destination stores a certificate only with its key")
        }
        let stored = try names.map { (name: $0, chain: try kms.chain(ofKey: $0)) }
        let lacking = stored.filter { $0.chain == nil }
        guard !lacking.isEmpty else {
            let isSame = stored.contains { $0.chain?.leaf.der == chain.leaf.der }
            return isSame ? (.present, "same content") : (.skipped, "its key has another certificate")
        }
        guard !command.dryRun else { return (.wouldCopy, nil) }
        for key in lacking {
            var request = try chain.material()
            request.name = key.name
            _ = try kms.store(certificate: request, replacing: false)
        }
        return (.copied, "stored with its key")
    }
}
