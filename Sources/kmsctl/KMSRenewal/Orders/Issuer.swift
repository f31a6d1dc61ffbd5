// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSModel
import OpenSSLCrypto

/// How the CA has validated the names of an order.
package enum Validation: Sendable {
    /// Each name has passed a challenge in this order.
    case complete
    /// The CA has reused an earlier validation, as Let's Encrypt does for weeks.
    case reused
}

/// Gets certificates from one CA: by ACME, or with the key of a CA in the KMS.
package protocol Issuer {
    /// What identifies the CA, such as the URL of its directory.
    var server: String { get }

    /// Everything that the operator has configured. A change ends a back-off.
    var settings: [String] { get }

    /// Asks the CA for its time and for renewal information. Nothing is known if it does not respond.
    func advice(on chain: CertificateChain?) -> RenewalAdvice

    /// Fails if an order could not even be sent.
    func checkReady() throws

    /// Orders a certificate for a CSR, and saves it as `certificates/*.crt` in an empty directory.
    ///
    /// - Throws: `OrderDeferral` if the CA asks for a later attempt.
    func order(_ request: CSR, for names: [AlternativeName], in directory: String) throws -> Validation

    /// The site has dropped all other names.
    func keep(names: [AlternativeName]) throws

    /// Returns once the CA has confirmed the revocation. `reason` is a code of RFC 5280, and `directory` is empty.
    func revoke(_ chain: CertificateChain, reason: Int, in directory: String) throws

    /// The same for a compromised key, without an account. `sign` signs a digest with the certificate's key.
    func revoke(_ chain: CertificateChain, signedBy sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws
}

extension Issuer {
    package func keep(names: [AlternativeName]) throws {}
}
