package import KMSModel
package import KMSSupport
package import OpenSSLCrypto

extension KeyMaterial {
    /// What everybody may see of a private key on a curve, with the public half computed anew.
    ///
    /// nil for all other keys, and for what is none.
    package init?(publicHalfOf der: Secret, on curve: EllipticCurve?, in context: LibraryContext) {
        guard let curve, let publicKey = ECPublicHalf.of(der, on: curve, in: context) else { return nil }
        self.init(type: .ec, kind: .ec(curve))
        self.publicKey = publicKey
    }
}
