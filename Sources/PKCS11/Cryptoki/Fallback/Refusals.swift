// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSSupport
internal import Synchronization

/// The keys that a slot's KMS has refused. They do not sign in the fallback during a later outage.
package final class Refusals: Sendable {
    private struct Verdict {
        var expiry: Deadline = Deadline(milliseconds: Refusals.lifetimeMilliseconds)
        /// The refused request, for a recheck. A verdict on the credential has none.
        let request: SignatureRequest?
    }

    private static var lifetimeMilliseconds: Int { 600_000 }

    /// By public key. The empty one stands for the credential.
    private let verdicts: Locked<[[UInt8]: Verdict]> = Locked([:])
    /// Every signature reads it.
    private let hasVerdicts: Atomic<Bool> = Atomic(false)

    package init() {}

    package func note(_ error: BackendError, of request: SignatureRequest?, publicKey: [UInt8]) {
        if error.kind == .unauthenticated { return update { $0[[]] = Verdict(request: nil) } }
        guard let request, error.concernsOneKey || error.kind == .conflict else { return }
        let canRepeat: Bool = request.key.kind == .stored
        update { $0[publicKey] = Verdict(request: canRepeat ? request : nil) }
    }

    /// Notes that the KMS has accepted the credential and this key.
    package func clear(_ publicKey: @autoclosure () -> [UInt8]) {
        guard hasVerdicts.load(ordering: .relaxed) else { return }
        let publicKey: [UInt8] = publicKey()
        update { verdicts in
            verdicts[[]] = nil
            verdicts[publicKey] = nil
        }
    }

    /// Whether the fallback must not sign. The KMS cannot be asked during an outage, so the question extends a verdict.
    package func holds(_ publicKey: [UInt8]) -> Bool {
        guard hasVerdicts.load(ordering: .relaxed) else { return false }
        return update { verdicts in
            let valid: [[UInt8]] = [[], publicKey].filter { verdicts[$0]?.expiry.isOver == false }
            for subject in valid { verdicts[subject]?.expiry = Deadline(milliseconds: Self.lifetimeMilliseconds) }
            return !valid.isEmpty
        }
    }

    /// Repeats the request of the oldest verdict, and returns whether there was one. Only a signature shows a permission.
    package func recheckOldest(_ sign: (SignatureRequest) throws(BackendError) -> Void) -> Bool {
        let oldest: (key: [UInt8], value: Verdict)? = verdicts.withLock { verdicts in
            verdicts.filter { $0.value.request != nil }.min { $0.value.expiry.remaining < $1.value.expiry.remaining }
        }
        guard let oldest, let request = oldest.value.request else { return false }
        do {
            try sign(request)
            clear(oldest.key)
        } catch {
            note(error, of: request, publicKey: oldest.key)
        }
        return true
    }

    private func update<Result>(_ change: (inout [[UInt8]: Verdict]) -> Result) -> Result {
        verdicts.withLock { verdicts in
            defer { hasVerdicts.store(!verdicts.isEmpty, ordering: .relaxed) }
            return change(&verdicts)
        }
    }
}
