// SPDX-License-Identifier: Apache-2.0

/// The words after the actor in an audit message, as in `App "web" generated "key" (AES)`.
///
/// A stored record has no other sign of its kind, so these words are a storage format. To change the kind of an event,
/// give it new words. A message without any of them is a management record.
package enum AuditVerb: String, CaseIterable, Sendable {
    // A verb precedes those that are its prefix.
    case signed = "signed with"
    case signedRequest = "made a CSR with"
    case signedCertificate = "signed certificate"
    case verified = "verified a signature with"
    case computedMAC = "made a MAC with"
    case verifiedMAC = "verified a MAC with"
    case digested = "made a digest of"
    case attested = "made an attestation of"
    case encrypted = "encrypted with"
    case decrypted = "decrypted with"
    case beganEncryption = "began to encrypt with"
    case beganDecryption = "began to decrypt with"
    case finishedEncryption = "finished encrypting with"
    case finishedDecryption = "finished decrypting with"
    case derivedFrom = "derived a key from"
    case agreedWith = "agreed on a key with"
    case unwrappedWith = "unwrapped a key with"
    case wrappedWith = "wrapped a key with"

    case generated, imported, derived, unwrapped, persisted, copied, rotated
    case agreed = "agreed on"
    case exported, wrapped

    case loggedIn = "logged in"
    /// A refusal. `ManagementCopy` keeps only a few each day.
    case refused = "was refused"
    /// What an app does with its approval requests. The votes are management records.
    case requestedApproval = "requested the approval of"
    case withdrewRequest = "withdrew the approval request for"
    case askedForApproval = "asked for the approval of"
    case deletedRequest = "deleted the approval request for"
    case needsApprovals = "needs further approvals for"
    case readAgain = "read again"
    case gotStatus = "got status"
    case approved, denied, started, received

    case scheduledDeletion = "scheduled the deletion of"
    case cancelledDeletion = "cancelled the deletion of"
    case deletedPrivateKey = "deleted the private key of"
    case updated, activated, revoked, destroyed, deleted, replaced
    case ranPlugin = "ran plugin"

    /// The first words of the routine messages that have no actor.
    package enum Opening: String, Sendable {
        case loginFailed = "Login failed"
        case archived = "Audit records "
        case archiveDeleted = "The archive of "

        package func message(_ rest: String) -> String { rawValue + rest }
        func begins(_ message: some Sequence<UInt8>) -> Bool { message.starts(with: rawValue.utf8) }
    }

    private static let patterns: [(verb: AuditVerb, words: [UInt8])] = allCases.map {
        ($0, Array(" \($0.rawValue)".utf8))
    }

    /// The last segments of the routes that use a key.
    private static let useRoutes: Set<String> = [
        "sign", "verify", "encrypt", "decrypt", "init", "update", "final", "mac", "macverify", "agree", "info",
    ]

    /// - Parameter detail: follows in parentheses.
    package func message(by actor: Principal, _ subject: String? = nil, detail: String? = nil) -> String {
        // An interpolation would allocate several times as it grows.
        var text = ""
        text.reserveCapacity(128)
        for part in [actor.name, " ", rawValue] { text.append(part) }
        if let subject { for part in [" ", subject] { text.append(part) } }
        if let detail { for part in [" (", detail, ")"] { text.append(part) } }
        return text
    }

    /// Reads the verb after the actor's quoted name. The same words inside a name or value are ignored.
    static func parse<Bytes: Collection<UInt8>>(_ message: Bytes) -> (verb: AuditVerb, subject: Bytes.SubSequence)? {
        let action = message.afterQuotedName
        for (verb, words) in patterns where action.starts(with: words) {
            let rest = action.dropFirst(words.count)
            if rest.isEmpty || rest.first == UInt8(ascii: " ") { return (verb, rest.dropFirst()) }
        }
        return nil
    }

    /// Whether the message says that a named object is new.
    static func isCreation(_ message: String) -> Bool {
        guard let (verb, subject) = parse(message.utf8), subject.first == UInt8(ascii: "\"") else { return false }
        return [.generated, .imported, .derived, .agreed, .unwrapped, .persisted, .copied, .rotated].contains(verb)
    }

    /// - Parameter hasObject: false for a transient key, as in a key exchange.
    func kind(subject: some Collection<UInt8>, isByApp: Bool, hasObject: Bool) -> AuditKind {
        switch self {
        case .signed, .signedRequest, .verified, .computedMAC, .verifiedMAC, .digested, .attested, .encrypted,
            .decrypted,
            .beganEncryption, .beganDecryption, .finishedEncryption, .finishedDecryption, .derivedFrom, .agreedWith,
            .unwrappedWith, .wrappedWith, .requestedApproval, .withdrewRequest:
            .routine
        case .signedCertificate, .persisted, .copied, .rotated, .askedForApproval, .deletedRequest, .needsApprovals,
            .readAgain, .gotStatus, .approved, .denied, .started, .received, .scheduledDeletion, .cancelledDeletion,
            .deletedPrivateKey, .updated, .activated, .revoked, .destroyed, .deleted, .replaced, .ranPlugin:
            .management
        case .generated, .imported, .derived, .agreed, .unwrapped, .exported: hasObject ? .management : .routine
        case .wrapped: subject.starts(with: "a transient key ".utf8) ? .routine : .management
        case .loggedIn: isByApp ? .routine : .management
        case .refused: Self.usesKey(subject) ? .routine : .management
        }
    }

    private static func usesKey(_ route: some Collection<UInt8>) -> Bool {
        guard route.starts(with: "POST /crypto/".utf8) else { return false }
        let path = route.dropFirst("POST ".utf8.count).prefix { $0 != UInt8(ascii: " ") }
        let segment = path.split { $0 == UInt8(ascii: "/") || $0 == UInt8(ascii: ":") }.last
        return segment.map { useRoutes.contains(String(decoding: $0, as: UTF8.self)) } ?? false
    }
}
