// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSModel
internal import KMSSupport

/// The two fields of a DER SubjectPublicKeyInfo (RFC 5280 section 4.1).
///
/// OpenSSL's generic decoders take six times as long as building a key from its components, which shows in a long list.
struct PublicKeyInfo {
    /// The DER AlgorithmIdentifier.
    private let algorithm: [UInt8]
    /// The content of the BIT STRING.
    let bits: [UInt8]

    init?(_ der: [UInt8], in context: LibraryContext) {
        guard let fields = Self.pair(in: der, of: V_ASN1_SEQUENCE, and: V_ASN1_BIT_STRING, context) else { return nil }
        algorithm = fields.first
        bits = fields.second
    }

    /// Returns an RSA or EC key that the caller owns. Returns nil for any other key, which the generic decoders judge.
    func commonKey(in context: LibraryContext) -> OpaquePointer? {
        if algorithm == Self.rsaEncryption {
            guard let numbers = Self.pair(in: bits, of: V_ASN1_INTEGER, and: V_ASN1_INTEGER, context) else {
                return nil
            }
            return try? PublicKey.rsa(modulus: numbers.first, exponent: numbers.second, in: context)
        }
        guard let curve else { return nil }
        return try? PublicKey.onCurve(curve, point: bits, in: context)
    }

    /// Nil unless it is an RSA or EC key. This builds no key.
    fileprivate func commonKind(in context: LibraryContext) -> KeyKind? {
        guard algorithm == Self.rsaEncryption else { return curve.map(KeyKind.ec) }
        guard let (modulus, exponent) = Self.pair(in: bits, of: V_ASN1_INTEGER, and: V_ASN1_INTEGER, context),
            let first = modulus.first, exponent.count <= 4
        else { return nil }
        return .rsa(
            bits: 8 * modulus.count - first.leadingZeroBitCount, exponent: exponent.reduce(0) { $0 << 8 | Int($1) })
    }

    /// RFC 3279 section 2.3.1, with its NULL parameters.
    private static var rsaEncryption: [UInt8] {
        [0x30, 0x0D, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 0x01, 0x01, 0x01, 0x05, 0x00]
    }

    /// The named curve of the algorithm id-ecPublicKey (RFC 5480 section 2.1.1).
    private var curve: EllipticCurve? {
        let ecPublicKey: [UInt8] = [0x06, 0x07, 0x2A, 0x86, 0x48, 0xCE, 0x3D, 0x02, 0x01]
        let content = algorithm.dropFirst(2)
        guard content.starts(with: ecPublicKey),
            let curve = EllipticCurve(ecParameters: Array(content.dropFirst(ecPublicKey.count)))
        else { return nil }
        return curve.family == .weierstrass ? curve : nil
    }

    /// The bytes of a SEQUENCE's two fields, if they have these types. An inner SEQUENCE keeps its header.
    private static func pair(
        in der: [UInt8], of firstType: Int32, and secondType: Int32, _ context: LibraryContext
    ) -> (first: [UInt8], second: [UInt8])? {
        func bytes(_ fields: OpaquePointer, at index: Int32, _ type: Int32) -> [UInt8]? {
            guard let field = OPENSSL_sk_value(fields, index)?.assumingMemoryBound(to: ASN1_TYPE.self).pointee,
                field.type == type, let string = field.value.asn1_string,
                // A negative INTEGER has a type of its own here.
                ASN1_STRING_type(string) == type, let start = ASN1_STRING_get0_data(string)
            else { return nil }
            return Array(UnsafeBufferPointer(start: start, count: Int(ASN1_STRING_length(string))))
        }
        return ParsedDER.with(
            Secret(der), in: context, { d2i_ASN1_SEQUENCE_ANY(nil, $0, $1) },
            free: { OPENSSL_sk_pop_free($0) { ASN1_TYPE_free($0?.assumingMemoryBound(to: ASN1_TYPE.self)) } },
            { fields in
                guard OPENSSL_sk_num(fields) == 2, let first = bytes(fields, at: 0, firstType),
                    let second = bytes(fields, at: 1, secondType)
                else { return nil }
                return (first, second)
            })
    }
}

extension KeyKind {
    package init(subjectPublicKeyInfo der: [UInt8], in context: LibraryContext) throws(CryptoError) {
        if let kind = PublicKeyInfo(der, in: context)?.commonKind(in: context) {
            self = kind
        } else {
            self = try PublicKey(subjectPublicKeyInfo: der, in: context).kind()
        }
    }
}
