import CommandSupport
import KMSAdmin
import KMSBackend
import KMSClient
import KMSFleet
import KMSHealth
import KMSModel
import KMSServing
import KMSSupport
import KMSTransport
import OpenSSLCrypto

// What the token does: log in, list, sign.

extension Diagnosis {
    /// - Parameter names: keys to sign with; empty: every key that signs.
    mutating func token(_ target: Target, at endpoint: String, _ backend: any Backend, keys names: [String])
        -> NodeState
    {
        let slot = target.slot
        let label = slot.label
        let names = names.map(backend.shortName)
        defer { backend.signOut(deadline: Deadline(milliseconds: 1000)) }
        var refusal: CommandFailure? = refusedLogins[label]
        let ownRemedy = label == targets.first?.slot.label ? credentialRemedy : nil
        let authenticated: Void? = run(.authentication, slot: label) { () throws(CommandFailure) in
            if let refusal { throw refusal }
            do throws(CommandFailure) {
                return try Self.authenticate(target, at: endpoint, backend)
            } catch {
                var failure = error
                if failure.code == .unauthenticated, let ownRemedy { failure.remedy = ownRemedy }
                refusal = failure
                throw failure
            }
        }
        if let refusal { noteFailedLogin(refusal, of: slot) }
        guard authenticated != nil else {
            omit([.list, .signature], slot: label)
            return .loginFailed
        }
        if let warning = slot.withOwnRemedy(backend.loginReport)?.warning {
            judge(slot: label) { $0.loginLimits = [CommandFailure(.input, warning.detail, remedy: warning.remedy)] }
        }
        guard let listed = list(slot, backend, wanted: names) else {
            omit([.signature], slot: label)
            return .loggedIn(nil)
        }
        let keys: [KeyDescription] = Self.addingLabelled(names, to: listed, slot, backend)
        signingKeys[label] = keys.filter(\.signs)
        for notice in slot.keys.compactMap(keys.spellingNotice) {
            warn(.list, slot: label, subject: nil, notice, remedy: "Use that spelling everywhere.")
        }
        objectDirectory(of: slot, backend)
        size(keys.count, slot: label)
        keySizes(listed, slot: label, backend)
        strangersToEngine(keys, slot)
        if let warning = keys.unsupportedKeysWarning {
            warn(
                .list, slot: label, subject: nil, warning,
                remedy: "Programs do not see them. Ignore this if other software uses them.")
        }
        sign(keys, names, slot, backend, isOnlySlot: target.configuredSlotCount == 1)
        checkReferences(against: keys, isComplete: Self.listsAll(slot, backend, wanted: names), of: target, backend)
        return .loggedIn(keys)
    }

    mutating func noteFailedLogin(_ failure: CommandFailure, of slot: Configuration.Slot) {
        guard failure.code == .unauthenticated, slot.remedies.locksOutAcrossNodes else { return }
        refusedLogins[slot.label] = failure
    }

    private static func authenticate(
        _ target: Target, at endpoint: String, _ backend: any Backend
    ) throws(CommandFailure) -> (Void, String) {
        let slot = target.slot
        let credential = try target.credential.appSecret()
        do {
            try backend.authenticate(credential, deadline: slot.deadline)
            let usual = "the \(credential.isEmpty ? slot.remedies.keylessCredential : "API key")"
            return ((), "the KMS accepts \(backend.loginReport?.credential ?? usual)")
        } catch {
            if error.kind == .notFound || error.kind == .protocolViolation, let url = try? EndpointURL(endpoint) {
                throw CommandFailure(.unreachable, error.message, remedy: Remedy.notAnAPI(url))
            }
            throw CommandFailure(error, slot, remedy: \.wrongCredential)
        }
    }

    // MARK: - Signatures

    private mutating func sign(
        _ keys: [KeyDescription], _ names: [String], _ slot: Configuration.Slot, _ backend: any Backend,
        isOnlySlot: Bool
    ) {
        // A disabled key is a fault only if the slot names it. Old versions expire in due course.
        var wanted =
            names.isEmpty
            ? keys.filter {
                slot.keys.isEmpty
                    ? $0.signs
                    : $0.isSigningKey
                        && (!$0.hasEnded || slot.keys.map(backend.shortName).contains(where: $0.isCalled))
            }
            : keys.filter { names.contains(where: $0.isCalled) && !$0.isCertificate }
        // In Transit, one key only holds the renewer's record. It is tested while the group has no site.
        if names.isEmpty, wanted.count > 1 { wanted.removeAll { $0.name == RenewerRecord.transitKey } }
        for name in names where !wanted.contains(where: { $0.isCalled(name) }) {
            let _: Void? = run(.signature, slot: slot.label, subject: name) { () throws(CommandFailure) in
                guard !keys.contains(where: { $0.isCalled(name) }) else {
                    throw CommandFailure(
                        .refused, "\"\(name)\" is a certificate, not a key",
                        remedy: "Specify its private key; kmsctl key list shows the types.")
                }
                throw CommandFailure(
                    .notFound, "the app sees no key \"\(name)\"\(slot.inKeyLocation)",
                    remedy: (keys.first { $0.name.lowercased() == name.lowercased() }.map { "Write \"\($0.name)\"." }
                        ?? slot.remedyForUnseenKey)
                        + (isOnlySlot ? "" : " This is slot \"\(slot.label)\"; --slot tests only one slot."))
            }
        }
        for key in wanted {
            let isRequired = { [references] () -> Bool in
                !names.isEmpty || !slot.keys.isEmpty || references.contains { $0.names(key) && $0.hasName(of: key) }
            }
            let _: Void? = run(.signature, slot: slot.label, subject: key.name) { () throws(CommandFailure) in
                try Self.sign(key, slot, backend, isRequired: isRequired)
            }
        }
        let hasKeyThatWaits = slot.approvalWait.isEnabled && wanted.contains { !$0.isPublicOnly }
        if names.isEmpty, !hasKeyThatWaits, steps.suffix(wanted.count).allSatisfy({ $0.state == .skipped }) {
            guard slot.label != scratchSlot else {
                needsScratchKey = true
                return skip(
                    .signature, slot: slot.label, "the app sees no signing key yet, so the scratch key is tested")
            }
            let _: Void? = run(.signature, slot: slot.label) { () throws(CommandFailure) in
                throw CommandFailure(
                    .notFound, "the app sees no signing key\(slot.inKeyLocation)",
                    remedy: slot.remedies.noKey)
            }
        }
    }

    private static func sign(
        _ key: KeyDescription, _ slot: Configuration.Slot, _ backend: any Backend, isRequired: () -> Bool
    ) throws(CommandFailure) -> (Void, String) {
        if let obstacle = key.obstacleToSigning(in: slot) { throw obstacle }
        var schemes: [String] = []
        var obstacle: String?
        for algorithm in key.algorithms {
            let scheme = algorithm.name
            do {
                let context = try ToolContext.get()
                guard let der = key.publicKey else { throw CryptoError("the KMS did not return the public key") }
                let publicKey = try PublicKey(subjectPublicKeyInfo: der, in: context)
                try publicKey.signature(of: Random.bytes(32, in: context), algorithm) {
                    try backend.sign(SignatureRequest($0, .standard($1), key: key.id), deadline: slot.deadline)
                }
                obstacle = publicKey.obstacle
                schemes.append(scheme)
            } catch let error as BackendError where error.cause == .publicKeyOnly && !isRequired() {
                throw CommandFailure(.refused, "\(key.name) is only a public key", cause: .notApplicable)
            } catch let error as BackendError where error.cause == .approvalRequired && slot.approvalWait.isEnabled {
                throw CommandFailure(.refused, "\(key.name) signs only after an approval", cause: .notApplicable)
            } catch var error as BackendError {
                if error.kind == .invalid, let set = ParameterSet.of(key.type, bits: key.bits) {
                    error.remedy = error.remedy ?? "Check that the KMS supports \(set.name)."
                }
                error.message = "\(key.name), \(scheme): \(error.message)"
                throw CommandFailure(error, slot, remedy: \.signing)
            } catch {
                throw CommandFailure(
                    .refused, "\(key.name), \(scheme): \(error)",
                    remedy: "The signature does not match the public key; check the key in the KMS.")
            }
        }
        let result = obstacle.map { "signed, but not verified: \($0)" } ?? "verified with its public key"
        let limit = key.binding.map { "; " + $0.explanation } ?? ""
        return ((), "\(key.name): \(schemes.joined(separator: " and ")), \(result)\(limit)")
    }
}

extension KeyDescription {
    func isCalled(_ text: String) -> Bool { name == text || id.text == text }

    fileprivate var isCertificate: Bool { type == .certificate }

    fileprivate var isSigningKey: Bool { !isPublicOnly && operations.contains(.sign) && !algorithms.isEmpty }

    fileprivate var hasEnded: Bool { hasExpired || hasFinalState }

    var signs: Bool { isUsable && isSigningKey }

    func obstacleToSigning(in slot: Configuration.Slot) -> CommandFailure? {
        if let unsupportedType {
            return .init(
                .refused, BackendError(key: name, unsupportedType: unsupportedType).message,
                remedy: slot.remedies.notForSigning)
        }
        if hasExpired, let notice = Self.expiryNotice(lastSeconds) {
            return .init(.refused, "\(name) is not active: it \(notice)", remedy: Self.expiryRemedy)
        }
        if state == .preActive, let startSeconds {
            return .init(
                .refused, "\(name) is not active before \(Timestamp(seconds: startSeconds).rfc3339)",
                remedy: "Wait, or change its start date in the KMS.")
        }
        guard !hasFinalState else {
            return .init(
                .refused, "\(name) is not active: it is \(state.rawValue)",
                remedy: "That cannot be undone. To replace it, \(slot.remedies.newKey(for: name)).")
        }
        guard isUsable else {
            return .init(
                .refused, "\(name) is disabled or not active", remedy: "Enable it.")
        }
        guard !isSigningKey else { return nil }
        return .init(
            .refused, "\(name) is not a private key that permits signing",
            remedy: slot.remedies.notForSigning)
    }

    /// What TLS asks of such a key.
    var algorithms: [SigningAlgorithm] {
        if let binding { return binding.signingAlgorithm.map { [$0] } ?? [] }
        return type == .ec && curve == nil ? [] : KeyFamily(type, curve)?.row.signatures ?? []
    }
}
