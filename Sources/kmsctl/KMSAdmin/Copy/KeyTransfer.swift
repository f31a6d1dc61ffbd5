// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSBackend
import KMSChains
import KMSFleet
import KMSModel
import KMSSupport
import OpenSSLCrypto

/// One run of `kmsctl key copy`. It keeps no state: a repeated run verifies what is there, and copies the rest.
package final class KeyTransfer {
    package enum Status: String, CaseIterable {
        case copied, present, revoked, skipped, failed
        case wouldRevoke = "would_revoke"
        case wouldCopy = "would_copy"
        case needsApproval = "needs_approval"
    }

    package struct Outcome {
        package var status: Status
        package var detail: String?
        /// The ID of the approval request that the copy waits for.
        package var requestID: String?
        /// The object's name at the destination.
        package var name: String?

        init(_ status: Status, _ detail: String?, requestID: String? = nil) {
            (self.status, self.detail, self.requestID) = (status, detail, requestID)
        }
    }

    package struct Settings {
        /// The destination, as approvers read it.
        package var place: String
        package var padding: AlgorithmBinding?
        package var keepsExport: Bool = false
        package var isDryRun: Bool = false
        /// Whether a denied approval is requested again.
        package var requestsAgain: Bool = false
        /// Decides whether to retry a failed import, while the key of a used approval is still in memory.
        package var shouldRetry: (CommandFailure) -> Bool = { _ in false }
        package var clock: () -> Timestamp = { .now }

        package init(place: String) { self.place = place }
    }

    private let selection: CopySelection
    private let settings: Settings
    private let source: AdminClient
    private let destination: any CopyDestination
    private let approvals: ExportApprovals
    /// The destination names of the private keys that this run has handled, by their public keys.
    private var keyNames: [[UInt8]: [String]] = [:]
    /// The public keys of the private keys that wait for approval.
    private var waiting: Set<[UInt8]> = []
    /// The destination names of the certificates whose older key is a version of the newest one's copy.
    private var certificateNames: [String: String] = [:]
    private var revocation: CopyRevocation
    /// The source's active chains, by their public keys.
    private let chainsByKey: [[UInt8]: [CertificateChain]]

    package init(
        _ selection: CopySelection, from source: AdminClient, to destination: any CopyDestination, _ settings: Settings
    ) {
        (self.selection, self.source, self.destination, self.settings) = (selection, source, destination, settings)
        approvals = ExportApprovals(source, clock: settings.clock)
        revocation = CopyRevocation(in: destination, isDryRun: settings.isDryRun)
        chainsByKey = Dictionary(grouping: selection.chains.values, by: \.publicKeyInfo)
    }

    /// Copies each item, and reports its outcome immediately.
    package func run(report: (CopySelection.Item, Outcome) throws -> Void) throws {
        for item in selection.items {
            let outcome: Outcome
            do {
                outcome = try copy(item)
            } catch let failure as CommandFailure where !failure.endsRun {
                outcome = Outcome(.failed, failure.sentence)
            } catch var failure as CommandFailure {
                failure.message += "; stopped at \"\(item.object.name ?? "")\", so run the command again to continue"
                throw failure
            }
            try report(item, outcome)
        }
    }

    private func copy(_ item: CopySelection.Item) throws -> Outcome {
        let object = item.object
        guard !object.isRenewerRecord else {
            return Outcome(.skipped, "it describes the source's renewer; the destination needs its own")
        }
        if object.isCompromisedKey, let outcome = try revocation.revokeCopies(of: object) { return outcome }
        guard object.isUsable else {
            let mayHaveActiveCopy = object.state == .compromised && object.isSecret && !object.isCompromisedKey
            let reason =
                mayHaveActiveCopy ? "it is compromised; revoke any copy yourself" : "it is disabled or not active"
            return Outcome(item.isNamed ? .failed : .skipped, reason)
        }
        guard !item.isReplaced || selection.served.contains(object.kid) else {
            return Outcome(
                .skipped, "a rotation replaced it; if it is still in use, copy \(object.keyID.text) with --to-name")
        }
        if object.objType == .certificate, !destination.hasCertificateObjects { return try attach(item) }
        let name: String = try destinationName(of: item)
        var outcome = try copy(try source.withValue(object), as: name, predecessors: item.predecessors)
        outcome.name = name
        if item.isReplaced, name == item.name {
            let reason = "this older version has a valid certificate, and its copy is named \"\(item.name)\""
            outcome.detail = [outcome.detail, reason].compactMap(\.self).joined(separator: "; ")
        }
        guard object.isPrivateKey, let info = object.publicKeyInfo else { return outcome }
        if outcome.status == .needsApproval {
            waiting.insert(info)
        } else {
            keyNames[info, default: []].append(name)
        }
        return outcome
    }

    /// An older version stays with its key if an earlier copy has brought that key, or a still older version.
    private func destinationName(of item: CopySelection.Item) throws -> String {
        if item.object.objType == .certificate { return certificateNames[item.name] ?? item.name }
        guard let name = item.newestName, let newest = try destination.object(named: name) else { return item.name }
        let canFollow: Bool =
            isPredecessor(newest, among: item.predecessors)
            && (try? destination.checkNewVersion(of: newest, like: item.object)) != nil
        guard try canFollow || version(of: item.object, in: newest, named: name) != nil else { return item.name }
        if let own = source.certificateName(ofKey: item.name) {
            certificateNames[own] = source.certificateName(ofKey: name)
        }
        return name
    }

    private func isPredecessor(_ copy: Sobject, among predecessors: Set<[UInt8]>) -> Bool {
        copy.isPrivateKey && copy.publicKeyInfo.map(predecessors.contains) == true
    }

    /// The version of a destination key that is a copy of this private key. Only a certificate finds an older one.
    private func version(of original: Sobject, in newest: Sobject, named name: String) throws -> Sobject? {
        guard original.isPrivateKey, newest.isPrivateKey, let info = original.publicKeyInfo else { return nil }
        guard newest.publicKeyInfo != info else { return newest }
        return try chainsByKey[info]?.first.flatMap { try destination.kms.version(ofKey: name, for: $0) }
    }

    private func copy(_ object: Sobject, as name: String, predecessors: Set<[UInt8]>) throws -> Outcome {
        var request = request(for: object, name: name)
        if object.objType == .rsa, object.keyOps.contains(.sign), let padding = settings.padding {
            request.rsa = request.rsa ?? RSAOptions()
            request.rsa?.binding = padding
        }
        var outdated: Sobject?
        if let newest = try destination.object(named: name) {
            if let outcome = try update(certificate: newest, to: object, request) { return outcome }
            let existing: Sobject = try version(of: object, in: newest, named: name) ?? newest
            guard isPredecessor(existing, among: predecessors) else {
                return try confirm(existing, is: object, request)
            }
            guard existing.enabled else {
                throw CommandFailure(
                    .refused, "the destination has an older version, which is disabled",
                    remedy: "Enable or delete it there.")
            }
            try destination.checkNewVersion(of: existing, like: object)
            outdated = existing
        }
        try destination.check(request)
        let publicValue = object.objType == .certificate ? object.value : object.publicOnly ? object.pubKey : nil
        guard publicValue != nil || object.keyOps.contains(.export) else {
            throw CommandFailure(.refused, "it is not exportable", remedy: "Run `kmsd allow-export` on kmsd's machine.")
        }
        guard !settings.isDryRun else { return try predict(object, request) }
        let value =
            try publicValue.map { Secret($0) }
            ?? source.unlessApprovalIsNeeded { try source.export(object.descriptor(name)) }
        guard let value else { return try copyWithApproval(object, request, after: outdated) }
        return try finish(try create(request, value, isSecret: publicValue == nil, after: outdated), object, value)
    }

    /// - Parameter outdated: the older version that has the name.
    private func create(_ request: SobjectRequest, _ value: Secret, isSecret: Bool, after outdated: Sobject?) throws
        -> Sobject
    {
        guard let outdated else { return try destination.create(request, value: value, isSecret: isSecret) }
        return try destination.createVersion(of: outdated, request, value: value)
    }

    /// Checks the copy of an earlier run.
    private func confirm(_ existing: Sobject, is object: Sobject, _ request: SobjectRequest) throws -> Outcome {
        let detail = try verify(existing, is: object, value: nil)
        if settings.padding != nil, let binding = existing.rsa?.binding,
            binding.scheme != request.rsa?.binding?.scheme ?? binding.scheme
        {
            throw CommandFailure(
                .refused, "the copy exists, but allows only \(binding.scheme.rawValue)",
                remedy: "Use --to-name for a second copy.")
        }
        return Outcome(.present, detail)
    }

    private func finish(_ copy: Sobject, _ original: Sobject, _ value: Secret) throws -> Outcome {
        if let binding = copy.rsa?.binding, binding.nginxDirectives != nil {
            Output.note("\(copy.name ?? ""): \(binding.explanation)")
        }
        return Outcome(.copied, try verify(copy, is: original, value: value))
    }

    /// The outcome of a dry run.
    private func predict(_ object: Sobject, _ request: SobjectRequest) throws -> Outcome {
        var notes: [String] = []
        let isGuarded = object.isSecret ? try approvals.isGuarded(object) : false
        if isGuarded != false, let approval = try approval(for: object, request) {
            guard approval.isApproved else { return pending(approval) }
            notes.append("request \(approval.request_id) is approved")
        } else if isGuarded == true {
            return Outcome(.needsApproval, "its group has an approval policy; without --dry-run, kmsctl requests it")
        } else if isGuarded == nil {
            notes.append("unless it needs approval; you cannot read its group's policy")
        }
        // Support depends on the KMS's version and its OpenSSL, and only an import would show it.
        if let set = ParameterSet.of(object.objType, bits: object.keySize) {
            notes.append("only if the destination supports \(set.name), which a dry run cannot test")
        }
        return Outcome(.wouldCopy, notes.isEmpty ? nil : notes.joined(separator: "; "))
    }

    // MARK: Approval

    private func copyWithApproval(_ object: Sobject, _ request: SobjectRequest, after outdated: Sobject?) throws
        -> Outcome
    {
        let existing = try approval(for: object, request)
        // The key is delivered once, so a failure after that needs a new vote.
        if outdated == nil { try destination.prepare(request) }
        let approval = try existing ?? approvals.create(object, purpose: purpose(of: request))
        guard approval.isApproved, let value = try approvals.consume(approval) else {
            return pending(approval, isNew: existing == nil)
        }
        while true {
            let copy: Sobject
            do {
                copy = try create(request, value, isSecret: true, after: outdated)
            } catch var failure as CommandFailure {
                if settings.shouldRetry(failure) { continue }
                failure.message += "; the approval is used up, and the next run requests a new one"
                throw failure
            }
            return try finish(copy, object, value)
        }
    }

    /// The pending or approved request for this copy. It fails after a denial.
    private func approval(for object: Sobject, _ request: SobjectRequest) throws -> ExportApprovals.Request? {
        let found = try approvals.find(object, purpose: purpose(of: request))
        guard let denied = found, denied.isDenied else { return found }
        guard settings.requestsAgain else {
            throw CommandFailure(
                .refused, "approval request \(denied.request_id) was denied",
                remedy: "To submit a new request, add --request-again.")
        }
        return nil
    }

    private func purpose(of request: SobjectRequest) -> String {
        ExportApprovals.purposePrefix + "\(settings.place), as \"\(request.name ?? "")\", "
            + (request.keyOps?.contains(.export) == true ? "exportable" : "not exportable")
    }

    private func pending(_ approval: ExportApprovals.Request, isNew: Bool = false) -> Outcome {
        let id = approval.request_id
        let detail = "\(isNew ? "created" : "pending") request \(id), which expires at \(approval.expiry.rfc3339)"
        return Outcome(.needsApproval, detail, requestID: id)
    }

    // MARK: The copy

    private func request(for object: Sobject, name: String) -> SobjectRequest {
        var request = SobjectRequest()
        (request.name, request.description, request.objType) = (name, object.description, object.objType)
        (request.keySize, request.ellipticCurve, request.rsa) = (object.keySize, object.ellipticCurve, object.rsa)
        (request.customMetadata, request.deactivationDate) = (object.customMetadata, object.deactivationDate)
        // Export is the only way to read an opaque object or a secret.
        let keepsExport = settings.keepsExport || [.opaque, .secret].contains(object.objType)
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
            guard original.isPrivateKey, original.keyOps.contains(.sign), !settings.isDryRun else {
                return "same public key"
            }
            guard let isVerified = try destination.test({ try destination.kms.testSignature(with: copy) }) else {
                return "same public key; a test signature would need approval"
            }
            return isVerified ? "verified by a signature" : "same public key"
        }
        if let checkValue = copy.kcv, let wanted = original.kcv {
            guard checkValue.lowercased() == wanted.lowercased() else { throw conflict }
            return "same check value"
        }
        guard !settings.isDryRun, original.keyOps.contains(.export),
            let value = try value ?? source.unlessApprovalIsNeeded({ try source.export(original.descriptor("")) }),
            let isSame = try destination.test({ try destination.matches(copy, value: value) })
        else { return "not verified" }
        guard isSame else { throw conflict }
        return "verified by a test operation"
    }

    // MARK: Certificates

    private func decision(_ new: CertificateChain, of object: Sobject, over old: CertificateChain) throws -> ChainCopy {
        try ChainCopy(new, over: old) {
            let name: String = object.name ?? ""
            let key: String = String(name.dropLast(source.certificateName(ofKey: "")?.count ?? 0))
            return source.certificateName(ofKey: key) == name ? try source.chains(ofKey: key) : []
        }
    }

    /// Updates the certificate object of an earlier copy. Returns nil unless both certificates are for the same key, or
    /// for versions of a key that this run has verified.
    private func update(certificate copy: Sobject, to object: Sobject, _ request: SobjectRequest) throws -> Outcome? {
        guard object.objType == .certificate, copy.objType == .certificate,
            let new = try? CertificateChain(value: object.value, metadata: object.customMetadata),
            let old = try? CertificateChain(value: copy.value, metadata: copy.customMetadata)
        else { return nil }
        let kms: any KeyManager = destination.kms
        if new.publicKeyInfo != old.publicKeyInfo {
            if waiting.contains(new.publicKeyInfo) { return Outcome(.needsApproval, "it is copied with its key") }
            let owner: String? = keyNames[new.publicKeyInfo]?.first { kms.certificateName(ofKey: $0) == request.name }
            guard let owner, try kms.version(ofKey: owner, for: old) != nil else { return nil }
        }
        switch try decision(new, of: object, over: old) {
        case .same: return Outcome(.present, "same content")
        case .keep: return Outcome(.skipped, Self.keptChain)
        case .replace:
            guard !settings.isDryRun else { return Outcome(.wouldCopy, Self.replacedChain) }
            var request: SobjectRequest = request
            request.value = object.value
            request.keySize = nil
            request.ellipticCurve = nil
            request.groupID = copy.groupID
            _ = try kms.store(certificate: request, replacing: true)
            return Outcome(.copied, Self.replacedChain)
        }
    }

    private static var keptChain: String { "the destination's certificate is not older, and stays" }
    private static var replacedChain: String { "in place of an outdated one" }

    /// Stores a certificate with its keys.
    private func attach(_ item: CopySelection.Item) throws -> Outcome {
        let kms = destination.kms
        guard kms.storesChains else {
            return Outcome(.skipped, "kmsctl stores no certificates in the destination")
        }
        let chain = selection.chains[item.object.kid]
        if let chain, waiting.contains(chain.publicKeyInfo) {
            return Outcome(.needsApproval, "it is copied with its key")
        }
        guard let chain, let names = keyNames[chain.publicKeyInfo] else {
            return Outcome(.skipped, "the destination stores a certificate only with its key")
        }
        let ownName: String = try destinationName(of: item)
        var outcome: Outcome = Outcome(.skipped, "its key has another certificate")
        var lacking: [(key: String, isReplacement: Bool)] = []
        for key in names {
            guard let old = try kms.chain(ofKey: key) else {
                lacking.append((key, false))
                continue
            }
            // Of a key's several certificates, only the site's own replaces another.
            let isOwn: Bool =
                source.certificateName(ofKey: key) == ownName || chainsByKey[chain.publicKeyInfo]?.count == 1
            switch try decision(chain, of: item.object, over: old) {
            case .same: outcome = Outcome(.present, "same content")
            case .replace where isOwn: lacking.append((key, true))
            case .keep where isOwn && outcome.status == .skipped: outcome.detail = Self.keptChain
            case .replace, .keep: break
            }
        }
        guard !lacking.isEmpty else { return outcome }
        let detail: String? = lacking.contains(where: \.isReplacement) ? Self.replacedChain : nil
        guard !settings.isDryRun else { return Outcome(.wouldCopy, detail) }
        for (key, isReplacement) in lacking {
            var request = chain.material()
            request.name = key
            _ = try kms.store(certificate: request, replacing: isReplacement)
        }
        return Outcome(.copied, detail ?? "stored with its key")
    }
}
