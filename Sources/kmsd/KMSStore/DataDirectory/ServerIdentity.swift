package import FoundationEssentials
internal import Glibc
internal import KMSSupport
package import OpenSSLCrypto

/// A certificate with its private key: the CA's or the server's.
package struct ServerIdentity: Sendable {
    package let certificate: Certificate
    package let key: PrivateKey
    /// When the certificate ends, in seconds since 1970.
    let notAfter: Int64
    let notBefore: Int64

    package init(certificate: Certificate, key: PrivateKey) throws(CryptoError) {
        self.certificate = certificate
        self.key = key
        let validity: ClosedRange<Int64> = try certificate.validity(in: key.context)
        notBefore = validity.lowerBound
        notAfter = validity.upperBound
    }

    package init(opening row: TLSIdentityStore.Row, _ name: TLSIdentityStore.Name, by engine: CryptoEngine) throws {
        guard let key = try? engine.open(row.sealedKey, as: .tlsKey(name: name.rawValue)) else {
            throw StartError("kmsd's TLS key \(name.rawValue) is damaged; \(StartError.damageRemedy)", .data)
        }
        try self.init(
            certificate: Certificate(der: row.certificate, in: engine.context),
            key: PrivateKey(der: key, in: engine.context))
    }

    package func sealed(_ name: TLSIdentityStore.Name, by engine: CryptoEngine) throws -> TLSIdentityStore.Row {
        .init(
            certificate: certificate.der,
            sealedKey: try engine.seal(try key.pkcs8(), as: .tlsKey(name: name.rawValue)))
    }

    package var end: Date { Date(timeIntervalSince1970: TimeInterval(notAfter)) }

    /// Whether it was issued while the clock was ahead.
    ///
    /// A clock before 2026 is behind instead, as on a machine without a battery. Clients would reject a certificate for it.
    package var isNotYetValid: Bool {
        let now: Int64 = Int64(time(nil))
        return now < notBefore && now >= 1_767_225_600
    }

    /// Bytes of an IPv4 or IPv6 address; nil for a name.
    package static func address(_ host: String) -> [UInt8]? {
        var four = in_addr()
        if inet_pton(AF_INET, host, &four) == 1 { return withUnsafeBytes(of: &four) { Array($0) } }
        var six = in6_addr()
        if inet_pton(AF_INET6, host, &six) == 1 { return withUnsafeBytes(of: &six) { Array($0) } }
        return nil
    }
}
