/// Refusals that a client must tell from others with the same status. The API has no error codes, only messages. The raw
/// value is the part of the message that kmsd and DSM have in common.
package enum KnownRefusal: String, Sendable, CaseIterable {
    case noSession = "Session does not exist"
    case approvalRequired = "requires approval"
    /// kmsd only. Its message also matches `nameTaken`, so it is listed first.
    case nameAwaitsDeletion = "keeps its name until"
    case nameTaken = "already exists"
    /// kmsd only.
    case voteSuspended = "vote is suspended"
    case codeRequired = "two-factor code is required"
    case wrongCode = "code is wrong or was already used"
    case enrollmentRequired = "account requires two-factor authentication"

    package init?(message: String) {
        guard let found = Self.allCases.first(where: { message.contains($0.rawValue) }) else { return nil }
        self = found
    }
}
