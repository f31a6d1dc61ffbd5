// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSClient
import KMSSupport

extension Remedies {
    /// A clause that says how to get a successor for a key.
    package func newKey(for name: String) -> String {
        offersRotation
            ? "run `kmsctl key rotate \(name.shellWord)`"
            : "run `kmsctl key generate` with a new name, or for an adopted site `kmsctl site rotate NAME`"
    }
}
