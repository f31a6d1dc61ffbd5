// SPDX-License-Identifier: Apache-2.0
package import KMSModel

/// One signature that a backend is asked for.
package struct SignatureRequest: Sendable {
    package enum Scheme: Sendable, Equatable {
        case standard(SigningAlgorithm)
        /// PSS with a salt that `Backend.takesSalt` allows.
        case pss(HashAlgorithm, saltLength: Int)
        /// Any data with PKCS #1 v1.5 padding. It needs the capability `signPKCS1Block`.
        case pkcs1Block
    }

    /// A digest, or the message itself if the scheme has no hash.
    package let input: [UInt8]
    package let scheme: Scheme
    package let key: KeyID

    package init(_ input: [UInt8], _ scheme: Scheme, key: KeyID) {
        (self.input, self.scheme, self.key) = (input, scheme, key)
    }

    /// Fails unless the scheme is a standard one.
    package func algorithm() throws(BackendError) -> SigningAlgorithm {
        guard case .standard(let algorithm) = scheme else {
            throw BackendError(.unsupported, "this KMS lacks the padding")
        }
        return algorithm
    }
}
