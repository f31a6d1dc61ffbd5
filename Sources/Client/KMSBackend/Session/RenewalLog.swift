// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport
internal import Synchronization

/// Logs the first failed renewal of a token that is still valid, and the recovery.
package final class RenewalLog: Sendable {
    private let isFailing: Atomic<Bool> = Atomic(false)

    package init() {}

    package func failed(_ error: BackendError, secondsLeft: Int) {
        let line =
            "cannot renew the login to the KMS, which ends in \(secondsLeft) s: \(error.message)"
            + (error.remedy.map { ". " + $0 } ?? "")
        if isFailing.exchange(true, ordering: .relaxed) { Log.info(line) } else { Log.warning(line) }
    }

    package func succeeded() {
        if isFailing.exchange(false, ordering: .relaxed) { Log.warning("the login to the KMS can be renewed again") }
    }
}
