// SPDX-License-Identifier: Apache-2.0
import KMSChains
import KMSModel
import OpenSSLCrypto

/// One of a key's certificates, in JSON.
struct CertificateView: Encodable {
    let key: String
    let event: String?
    let serial: String
    let names: [String]
    let issuer: String
    let not_before: String
    let not_after: String
    var current: Bool?
    var revoked: Bool?

    init(_ chain: CertificateChain, key: String, event: String? = nil) {
        (self.key, self.event, serial, names, issuer) = (
            key, event, chain.serial, chain.names.map(\.text), chain.issuerName
        )
        not_before = Timestamp(seconds: chain.validity.lowerBound).rfc3339
        not_after = Timestamp(seconds: chain.expiry).rfc3339
    }
}
