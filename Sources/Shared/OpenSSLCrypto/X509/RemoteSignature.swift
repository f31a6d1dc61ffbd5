// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
internal import KMSModel

/// The signature of a CSR or a certificate, by a key that is elsewhere.
struct RemoteSignature {
    typealias Identifier = UnsafeMutablePointer<X509_ALGOR>

    private let key: PublicKey
    private let algorithm: SigningAlgorithm

    /// - Parameter rsa: the algorithm for an RSA key that does not allow the usual one.
    init(by key: PublicKey, rsa: SigningAlgorithm?) throws(CryptoError) {
        let usual = try key.kind().certificateSignature
        guard let algorithm = rsa ?? usual else { throw CryptoError("X25519 and X448 keys cannot sign") }
        self.key = key
        self.algorithm = algorithm
    }

    /// An X509_ALGOR that the caller frees.
    func identifier() throws(CryptoError) -> Identifier {
        var parameter: (type: Int32, value: UnsafeMutableRawPointer?) = (V_ASN1_UNDEF, nil)
        if case .rsaPKCS1 = algorithm { parameter.type = V_ASN1_NULL }
        if case .rsaPSS(let hash, _) = algorithm {
            parameter = (V_ASN1_SEQUENCE, .init(try ASN1String.make(V_ASN1_SEQUENCE, try Self.pssParameters(hash))))
        }
        guard let object = OBJ_txt2obj(try name(), 0), let identifier = X509_ALGOR_new(),
            X509_ALGOR_set0(identifier, object, parameter.type, parameter.value) == 1
        else { throw CryptoError("OpenSSL does not know the signature algorithm") }
        return identifier
    }

    /// The verified signature, as an ASN1_BIT_STRING that the caller frees.
    func bits(of message: [UInt8], by sign: ([UInt8], SigningAlgorithm) throws -> [UInt8]) throws
        -> UnsafeMutablePointer<ASN1_BIT_STRING>
    {
        // OpenSSL drops trailing zero bits, unless it has decoded the string with its count of unused ones.
        var der = try DEROctetString.encode([0] + key.signature(of: message, algorithm, by: sign))
        der[0] = UInt8(V_ASN1_BIT_STRING)
        let bits = der.withUnsafeBufferPointer { buffer in
            var next = buffer.baseAddress
            return d2i_ASN1_BIT_STRING(nil, &next, buffer.count)
        }
        guard let bits else { throw CryptoError("out of memory") }
        return bits
    }

    /// OpenSSL's name of the algorithm, or its object identifier.
    private func name() throws(CryptoError) -> String {
        if case .rsaPSS = algorithm { return "RSASSA-PSS" }
        return switch try key.kind() {
        case .rsa: "RSA-\(algorithm.hash?.rawValue ?? "")"
        case .ec(let curve): algorithm.hash.map { "ecdsa-with-\($0.rawValue)" } ?? curve.algorithmName
        case .seeded(let set): set.oid
        }
    }

    /// RSASSA-PSS-params (RFC 4055) with one hash of SHA-2, and a salt as long as its digest.
    private static func pssParameters(_ hash: HashAlgorithm) throws(CryptoError) -> [UInt8] {
        guard [.sha256, .sha384, .sha512].contains(hash) else {
            throw CryptoError("CAs reject PSS with \(hash.rawValue)")
        }
        let identifier = Array(DigestInfo.prefix(hash).dropFirst(2).dropLast(2))
        let mgf1: [UInt8] = [0xA1, 0x1C, 0x30, 0x1A, 0x06, 0x09, 0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1, 1, 8]
        let salt: [UInt8] = [0xA2, 3, 2, 1, UInt8(clamping: hash.length)]
        return [[0x30, 0x34, 0xA0, 0x0F], identifier, mgf1, identifier, salt].flatMap(\.self)
    }
}
