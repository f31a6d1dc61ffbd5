// SPDX-License-Identifier: Apache-2.0
import KMSChains

/// The versions of a site's key, each by its public key.
struct KeyVersions {
    var newest: [UInt8]?
    /// A version that the KMS does not show has no entry.
    var canSign: [[UInt8]: Bool] = [:]
    /// When the versions with an end date stop signing.
    var expiries: [[UInt8]: Int64] = [:]

    var newestCanSign: Bool { newest.flatMap { canSign[$0] } == true }

    /// Whether the key was rotated, and its new version has never had a certificate.
    func lacksCertificate(among chains: [CertificateChain]) -> Bool {
        newestCanSign && !chains.contains { $0.publicKeyInfo == newest }
    }
}
