// SPDX-License-Identifier: Apache-2.0
internal import KMSModel
internal import OpenSSLCrypto

/// Transit stores nothing but certificates with a key. So the notes on a chain are a URI in a last, self-signed
/// certificate, whose key is discarded. The token does not show it.
enum OpenBaoChainNotes {
    private static var prefix: String { "urn:kmsctl:notes:" }

    static func certificate(with notes: String, leaf: [UInt8], in context: LibraryContext) throws(CryptoError)
        -> [UInt8]
    {
        let key = try PrivateKey.generateEC(.nistP256, in: context)
        let validity = try Certificate(der: leaf, in: context).validity(in: context)
        return try CertificateDraft(
            serialNumber: CertificateDraft.serialNumber(bytes: 16, in: context), subject: [.commonName("kmsctl notes")],
            notBefore: validity.lowerBound, notAfter: validity.upperBound,
            publicKey: PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: context),
            // Transit accepts only CA certificates after the leaf. The key usage keeps this one from issuing.
            extensions: [.isAuthority, .keyUsage([.digitalSignature]), .alternativeNames([.uri(prefix + notes)])]
        ).signed(by: key, .sha256, issuer: nil, in: context).der
    }

    /// Removes that certificate from a chain, and returns its notes.
    static func take(from chain: inout [[UInt8]], in context: LibraryContext) -> String? {
        guard let last = chain.dropFirst().last,
            case .uri(let uri)? = try? Certificate(der: last, in: context).alternativeNames(in: context).first,
            uri.hasPrefix(prefix)
        else { return nil }
        chain.removeLast()
        return String(uri.dropFirst(prefix.count))
    }
}
