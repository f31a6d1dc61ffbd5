import CommandSupport
import KMSAdmin
import KMSChains
import KMSSupport
import OpenSSLCrypto

/// What NGINX needs for one host.
package struct TLSEntry {
    let host: String
    /// PEM.
    package let key: Secret
    /// PEM, the server's own first.
    package let chain: [UInt8]
    package let certificate: ServerCertificate
    /// What somebody should look at, although it works.
    var advice: String?

    /// - Throws: `CommandFailure` when the key is not the certificate's, or clients would not accept that for the host:
    ///   what works is never replaced by what cannot.
    init(host: String, key: PrivateKey, certificate: ServerCertificate) throws {
        guard certificate.isOf(publicKey: try key.subjectPublicKeyInfo()) else { throw CommandFailure.keyMismatch }
        try certificate.check(host: host)
        self.host = host
        self.key = try key.pem()
        chain = try certificate.pem()
        self.certificate = certificate
    }

    /// Key and certificates in one text, as `ssl_certificate data:` and `ssl_certificate_key data:` take it.
    package var pem: Secret { chain.withUnsafeBytes { Self.text(key, $0) } }

    /// The longest line of NGINX's error log (NGX_MAX_ERROR_STR). NGINX logs the start of a `data:` value if it cannot
    /// use the value, and always at the level `debug`.
    static var maxLogLine: Int { 2048 }

    /// The chain, then padding up to `maxLogLine`, then the key. OpenSSL ignores text between PEM blocks.
    package static func text(_ key: Secret, _ chain: UnsafeRawBufferPointer) -> Secret {
        let padding = "# This padding keeps the private key out of NGINX's error log.\n".utf8
        var bytes: [UInt8] = []
        bytes.reserveCapacity(max(chain.count, maxLogLine + padding.count) + key.count)
        bytes.append(contentsOf: chain)
        while bytes.count < maxLogLine { bytes.append(contentsOf: padding) }
        key.withBytes { bytes.append(contentsOf: $0) }
        return Secret(copying: &bytes)
    }
}

/// What a store has for a host already, as far as it can be used at all.
package struct HeldEntry {
    package let certificate: ServerCertificate

    /// nil: no key, no certificate, they do not belong together, or NGINX could log the key.
    init?(_ pem: Secret, rules: CertificateRules) {
        let start = pem.withBytes { $0.prefix(TLSEntry.maxLogLine).firstRange(of: "PRIVATE KEY-----".utf8) }
        guard start == nil, let file = try? KeyFile(pem, in: rules.context) else { return nil }
        let chain = file.certificates.compactMap { try? Certificate(der: $0, in: rules.context) }
        guard let key = try? file.privateKeys.first?.privateKey(in: rules.context),
            let info = try? key.subjectPublicKeyInfo(),
            let certificate = try? ServerCertificate(chain, rules: rules), certificate.isOf(publicKey: info)
        else { return nil }
        self.certificate = certificate
    }
}
