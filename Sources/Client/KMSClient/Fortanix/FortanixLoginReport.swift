// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSModel

extension LoginReport {
    /// The report of an API key during the grace period of its reset.
    package init(replacedAPIKeyUntil end: Timestamp) {
        let detail = "the API key has been replaced, and expires at \(end.rfc3339)"
        let remedy = "Put the new API key in its place, and restart the programs that use it."
        self.init("the API key", warning: (detail, remedy), expiry: end.seconds)
    }
}
