package import FortanixAPI
internal import FoundationEssentials
internal import KMSModel
internal import OpenSSLCrypto

extension CertificateAuthority {
    /// A certificate over the public half of a private key that the KMS holds. Its alternative names are the object's
    /// id, as `urn:uuid:…`, and its attributes at this moment in the JSON of the API, as a `data:` URI.
    ///
    /// It serves for nothing else: without the usages that TLS asks for nobody can log in or pose as a server with it.
    ///
    /// - Throws: `KMSError` 400 for what has no private key and for keys that X.509 has no place for here.
    package func attest(_ object: Sobject) throws -> [UInt8] {
        guard let kid = object.kid, let spki = object.pubKey, !object.publicOnly, object.state != .destroyed else {
            throw KMSError.badRequest("Only a stored object with a private key can be attested")
        }
        guard let publicKey = PublicKey(ofCertificate: Array(spki), in: identity.key.context) else {
            throw KMSError.badRequest(
                "A key of this type cannot be attested; RSA, NistP256, NistP384, NistP521 and Ed25519 can")
        }
        let now = Timestamp.now.seconds
        let json = try attributes(object).base64EncodedString()
        return try sign(
            kid, publicKey,
            // The verifier's clock may be a little slow.
            notBefore: now - 60, notAfter: now + 365 * 86_400,
            [
                .isNoAuthority, .keyUsage([.nonRepudiation]),
                .alternativeNames([.uri("urn:uuid:" + kid), .uri("data:application/json;base64," + json)]),
            ]
        ).der
    }

    /// What the KMS itself vouches for; not what clients wrote beside it.
    private func attributes(_ object: Sobject) throws -> Data {
        var object = object
        object.pubKey = nil
        object.description = nil
        object.customMetadata = nil
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return try encoder.encode(object)
    }
}
