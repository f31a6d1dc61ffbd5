internal import COpenSSL
package import KMSSupport

/// What stands for a private key where a program wants a key file: a PEM block with the key's pkcs11: URI. OpenSSL's
/// provider pkcs11 decodes it (tools/uri2pem.py of pkcs11-provider has the format).
package enum KeyReference {
    package static var label: String { "PKCS#11 PROVIDER URI" }

    /// The first reference in a file's content, and whether OpenSSL would find it. The URI is the last element of its DER.
    package static func first(in text: Secret) -> (uri: String, isReadableByOpenSSL: Bool)? {
        guard let block = try? PEM.blocks(in: text).first(where: { $0.label == label }),
            let der = block.content?.withBytes({ Array($0) }), let start = der.offset(of: "pkcs11:")
        else { return nil }
        let isOnOwnLine = text.withBytes { bytes in
            let line = bytes[block.range].prefix { $0 != 0x0A }.filter { !PEM.isSpace($0) }
            return bytes[..<block.range.lowerBound].last ?? 0x0A == 0x0A
                && line.elementsEqual("-----BEGINPKCS#11PROVIDERURI-----".utf8)
        }
        return (String(decoding: der[start...], as: UTF8.self), isOnOwnLine)
    }

    package static func pem(uri: String) throws(CryptoError) -> String {
        guard let parts = OPENSSL_sk_new_null() else { throw CryptoError("out of memory") }
        defer {
            while let part = OPENSSL_sk_pop(parts) { ASN1_TYPE_free(part.assumingMemoryBound(to: ASN1_TYPE.self)) }
            OPENSSL_sk_free(parts)
        }
        try append("PKCS#11 Provider URI v1.0", V_ASN1_VISIBLESTRING, to: parts)
        try append(uri, V_ASN1_UTF8STRING, to: parts)
        let der = try DER.encode("the key's URI") { i2d_ASN1_SEQUENCE_ANY(parts, $0) }
        let pem = try der.withBytes { (bytes) throws(CryptoError) in try PEM.text(label, bytes) }
        return pem.withBytes { String(decoding: $0, as: UTF8.self) }
    }

    private static func append(_ text: String, _ type: Int32, to parts: OpaquePointer) throws(CryptoError) {
        let string = try ASN1String.make(type, text.utf8)
        guard let part = ASN1_TYPE_new() else {
            ASN1_STRING_free(string)
            throw CryptoError("out of memory")
        }
        ASN1_TYPE_set(part, type, UnsafeMutableRawPointer(string))
        guard OPENSSL_sk_push(parts, part) > 0 else {
            ASN1_TYPE_free(part)
            throw CryptoError("out of memory")
        }
    }
}
