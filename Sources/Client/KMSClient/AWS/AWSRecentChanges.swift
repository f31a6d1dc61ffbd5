// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

/// The keys that this process has just created, changed or deleted. AWS KMS is eventually consistent: for some seconds, a
/// response may show the state from before the change.
final class AWSRecentChanges: Sendable {
    struct Change: Sendable {
        /// All attributes that were written to the tags.
        var attributes: [String: [UInt8]]?
        /// The aliases that were created.
        var aliases: [String] = []
        var isDeleted = false
        fileprivate var expiry = Deadline(milliseconds: 0)
    }

    private let changes = Locked<[String: Change]>([:])

    /// nil if the key has no recent change.
    subscript(reference: String) -> Change? {
        changes.withLock { $0[reference] }.flatMap { $0.expiry.isOver ? nil : $0 }
    }

    func note(_ reference: String, _ update: (inout Change) -> Void) {
        var change = self[reference] ?? Change()
        update(&change)
        change.expiry = Deadline(milliseconds: 30_000)
        changes.withLock { [change] changes in
            changes = changes.filter { !$0.value.expiry.isOver }
            changes[reference] = change
        }
    }

    /// The errors that may only mean that a change of the key has not arrived yet.
    func staleErrors(of reference: String) -> [String] {
        self[reference]?.isDeleted == false ? ["NotFoundException", "KMSInvalidStateException"] : []
    }
}
