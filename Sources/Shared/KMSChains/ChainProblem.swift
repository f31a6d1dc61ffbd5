// SPDX-License-Identifier: Apache-2.0

/// The reason why clients would reject a chain.
package struct ChainProblem: Error {
    package enum Cause: Sendable {
        case expired, notYetValid, unusable
        /// This machine's OpenSSL lacks an algorithm. Other machines may have it.
        case unsupported
        /// Unlike the current chain, it lacks a name or a trust anchor.
        case droppedName, lostAnchor
        /// Unlike the current chain, it is about to expire.
        case expiresSoon
    }

    package let cause: Cause
    package let message: String
    package let remedy: String

    package init(_ cause: Cause, _ message: String, remedy: String) {
        (self.cause, self.message, self.remedy) = (cause, message, remedy)
    }
}
