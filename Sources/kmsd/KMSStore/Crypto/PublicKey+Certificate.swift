internal import KMSModel
package import OpenSSLCrypto

extension PublicKey {
    /// A key as certificates have them: RSA with 2048 bits or more, P-256, P-384, P-521 and Ed25519. TLS knows no others.
    ///
    /// - Parameter info: DER SubjectPublicKeyInfo.
    /// - Returns: nil for all other keys.
    package convenience init?(ofCertificate info: [UInt8], in context: LibraryContext) {
        do {
            try self.init(subjectPublicKeyInfo: info, in: context)
            switch try kind() {
            case .rsa(let bits, _) where bits >= 2048: break
            case .ec(.nistP256), .ec(.nistP384), .ec(.nistP521), .ec(.ed25519): break
            case .rsa, .ec, .seeded: return nil
            }
        } catch {
            return nil
        }
    }
}
