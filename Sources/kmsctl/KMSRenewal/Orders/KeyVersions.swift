// SPDX-License-Identifier: Apache-2.0
import KMSChains

/// The versions of a site's key, each by its public key.
package struct KeyVersions {
    package var newest: [UInt8]?
    /// A version that the KMS does not show has no entry.
    package var canSign: [[UInt8]: Bool] = [:]
    /// When the versions with an end date stop signing.
    package var expiries: [[UInt8]: Int64] = [:]

    package init(newest: [UInt8]? = nil, canSign: [[UInt8]: Bool] = [:]) {
        self.newest = newest
        self.canSign = canSign
    }

    package var newestCanSign: Bool { newest.flatMap { canSign[$0] } == true }

    /// Whether the key was rotated, and its new version has never had a certificate.
    package func lacksCertificate(among chains: [CertificateChain]) -> Bool {
        newestCanSign && !chains.contains { $0.publicKeyInfo == newest }
    }
}
