internal import COpenSSL
package import KMSModel
package import KMSSupport

/// The public half of a private key that is only looked at. To choose a decoder for a key takes OpenSSL fifty times as long
/// as this, which matters where every key is looked at.
package enum ECPublicHalf {
    /// DER SubjectPublicKeyInfo, computed anew from the key's number; nil for what is no ECPrivateKey (RFC 5915) that names
    /// this curve.
    package static func of(_ der: Secret, on curve: EllipticCurve, in context: LibraryContext) -> [UInt8]? {
        guard curve.family == .weierstrass, let identifier = try? curve.ecParameters() else { return nil }
        return ParsedDER.with(der, in: context, { d2i_ASN1_SEQUENCE_ANY(nil, $0, $1) }, free: free) { parts in
            guard let number = number(part(parts, 1), on: curve),
                // The identifier is in an explicit tag, whose type OpenSSL does not know.
                let parameters = part(parts, 2), parameters.pointee.type == V_ASN1_OTHER,
                ASN1String.bytes(parameters.pointee.value.asn1_string).suffix(identifier.count).elementsEqual(
                    identifier)
            else { return nil }
            return info(number, on: curve, in: context)
        }
    }

    private static func part(_ parts: OpaquePointer, _ index: Int32) -> UnsafeMutablePointer<ASN1_TYPE>? {
        OPENSSL_sk_value(parts, index)?.assumingMemoryBound(to: ASN1_TYPE.self)
    }

    private static func number(_ part: UnsafeMutablePointer<ASN1_TYPE>?, on curve: EllipticCurve) -> BigNumber? {
        guard let part, part.pointee.type == V_ASN1_OCTET_STRING else { return nil }
        let bytes = ASN1String.bytes(part.pointee.value.octet_string)
        guard bytes.count <= (curve.bits + 7) / 8 else { return nil }
        return try? BigNumber(Secret(UnsafeRawBufferPointer(bytes)))
    }

    /// Wipes what may be the key's number.
    private static func free(_ parts: OpaquePointer) {
        while let last = OPENSSL_sk_pop(parts)?.assumingMemoryBound(to: ASN1_TYPE.self) {
            if last.pointee.type == V_ASN1_OCTET_STRING, let string = last.pointee.value.octet_string {
                let bytes = ASN1String.bytes(string)
                OPENSSL_cleanse(UnsafeMutableRawPointer(mutating: bytes.baseAddress), bytes.count)
            }
            ASN1_TYPE_free(last)
        }
        OPENSSL_sk_free(parts)
    }

    private static func info(_ number: BigNumber, on curve: EllipticCurve, in context: LibraryContext) -> [UInt8]? {
        guard !number.isZero, let name = curve.openSSLName,
            let point = ECBuilding.publicPoint(name, number, in: context), let info = X509_PUBKEY_new()
        else { return nil }
        defer { X509_PUBKEY_free(info) }
        // What becomes the info's must be OpenSSL's memory.
        guard let copy = CRYPTO_memdup(point, point.count, nil, 0)?.assumingMemoryBound(to: UInt8.self) else {
            return nil
        }
        let done = X509_PUBKEY_set0_param(
            info, OBJ_nid2obj(NID_X9_62_id_ecPublicKey), V_ASN1_OBJECT,
            UnsafeMutableRawPointer(OBJ_nid2obj(OBJ_txt2nid(name))), copy, Int32(clamping: point.count))
        guard done == 1 else {
            CRYPTO_free(copy, nil, 0)
            return nil
        }
        return try? DER.encode("the public key") { i2d_X509_PUBKEY(info, $0) }
    }
}
