internal import COpenSSL
package import KMSSupport

/// PEM (RFC 7468).
package enum PEM {
    /// One block: `-----BEGIN label-----`, base64 in lines of 64, `-----END label-----`.
    package static func text(_ label: String, _ content: UnsafeRawBufferPointer) throws(CryptoError) -> Secret {
        let bytes = content.bindMemory(to: UInt8.self)
        let text = MemoryOutput.collect { PEM_write_bio($0, label, "", bytes.baseAddress, bytes.count) > 0 }
        guard let text else { throw CryptoError("cannot write PEM") }
        return text
    }
}

extension PrivateKey {
    /// `RSA PRIVATE KEY` (PKCS#1), `EC PRIVATE KEY` (RFC 5915), or `PRIVATE KEY` (PKCS#8) for Edwards curves.
    package func pem() throws(CryptoError) -> Secret {
        let label =
            switch kind {
            case .rsa: "RSA PRIVATE KEY"
            case .ec(let curve) where curve.family == .weierstrass: "EC PRIVATE KEY"
            case .ec, .seeded: "PRIVATE KEY"
            }
        return try der().withBytes { (bytes) throws(CryptoError) in try PEM.text(label, bytes) }
    }
}

extension Certificate {
    package func pem() throws(CryptoError) -> [UInt8] {
        try Secret(der).withBytes { (bytes) throws(CryptoError) in try PEM.text("CERTIFICATE", bytes) }
            .withBytes { Array($0) }
    }
}
