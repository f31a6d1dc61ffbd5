// SPDX-License-Identifier: Apache-2.0
import KMSChains

extension CertificateChain {
    /// Whether a program probably replaces it. ACME CAs issue for at most 90 days, and some backdate a little.
    package var seemsToRenewAutomatically: Bool {
        let isShortLived = validity.upperBound - validity.lowerBound <= 93 * 86_400
        let isFromACME = ["Let's Encrypt", "ZeroSSL", "Google Trust Services", "Pebble"].contains {
            issuerName.contains($0)
        }
        return !isSelfSigned && (isShortLived || isFromACME)
    }
}
