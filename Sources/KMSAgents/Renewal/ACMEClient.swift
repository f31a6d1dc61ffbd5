// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import KMSAdmin

/// Orders certificates, and keeps each in a file until the renewal has stored it.
package protocol ACMEClient {
    typealias Issued = (path: String, chain: CertificateChain)

    /// Runs `body` while no other renewal uses the client's state.
    func whileLocked(_ body: () throws -> Bool) throws -> Bool

    /// Orders a certificate for a CSR.
    func run(_ request: String) throws

    func certificates(for key: Sobject) -> [Issued]
}
