// SPDX-License-Identifier: Apache-2.0
internal import KMSSupport

/// The pause after refused logins, which keeps a KMS from locking the credential: 5, 10, 20 … 320 s.
package struct LoginBackoff: Sendable {
    private var refusals: UInt64 = 0
    /// The end of the pause, on the clock of `Deadline.now`.
    package private(set) var until: UInt64 = 0

    package init() {}

    /// Without a lockout the pause is one second, so that a new JWT or a corrected role takes effect quickly.
    package mutating func recordRefusal(locksOut: Bool = true) {
        until = Deadline.now &+ (locksOut ? 5 << min(refusals, 6) : 1) * 1_000_000_000
        refusals &+= 1
    }
}
