// SPDX-License-Identifier: Apache-2.0
internal import KMSBackend
internal import KMSModel

/// A CryptoKeyVersionAlgorithm that the module can use.
struct GoogleAlgorithm {
    let name: String
    let number: UInt
    let type: ObjectType
    let bits: Int
    var curve: EllipticCurve?
    var binding: AlgorithmBinding?

    static var all: [GoogleAlgorithm] {
        [
            ec(12, "P256_SHA256", .nistP256), ec(13, "P384_SHA384", .nistP384), ec(31, "SECP256K1_SHA256", .secP256K1),
            ec(40, "ED25519", .ed25519),
            rsa(2, .pss, 2_048), rsa(3, .pss, 3_072), rsa(4, .pss, 4_096), rsa(15, .pss, 4_096, .sha512),
            rsa(5, .pkcs1, 2_048), rsa(6, .pkcs1, 3_072), rsa(7, .pkcs1, 4_096), rsa(16, .pkcs1, 4_096, .sha512),
            rsa(28, .pkcs1, 2_048, nil), rsa(29, .pkcs1, 3_072, nil), rsa(30, .pkcs1, 4_096, nil),
            rsa(8, .oaep, 2_048), rsa(9, .oaep, 3_072), rsa(10, .oaep, 4_096), rsa(17, .oaep, 4_096, .sha512),
            rsa(37, .oaep, 2_048, .sha1), rsa(38, .oaep, 3_072, .sha1), rsa(39, .oaep, 4_096, .sha1),
            hmac(32, .sha256), hmac(33, .sha1), hmac(34, .sha384), hmac(35, .sha512), hmac(36, .sha224),
        ] + mldsa([70, 67, 71], "_EXTERNAL_MU") + mldsa([68, 56, 69], "")
    }

    private static func mldsa(_ numbers: [UInt], _ suffix: String) -> [GoogleAlgorithm] {
        zip(numbers, KeyFamily.mldsa.row.parameterSets).map {
            GoogleAlgorithm(
                name: "PQ_SIGN_ML_DSA_\($1.name.suffix(2))\(suffix)", number: $0, type: .mldsa, bits: $1.bits)
        }
    }

    private static func ec(_ number: UInt, _ name: String, _ curve: EllipticCurve) -> GoogleAlgorithm {
        GoogleAlgorithm(name: "EC_SIGN_" + name, number: number, type: .ec, bits: curve.bits, curve: curve)
    }

    private static func rsa(
        _ number: UInt, _ scheme: AlgorithmBinding.Scheme, _ bits: Int, _ hash: HashAlgorithm? = .sha256
    ) -> GoogleAlgorithm {
        let use = scheme == .oaep ? "DECRYPT_OAEP" : scheme == .pss ? "SIGN_PSS" : "SIGN_PKCS1"
        let name = hash.map { "RSA_\(use)_\(bits)_\($0.rawValue)" } ?? "RSA_SIGN_RAW_PKCS1_\(bits)"
        return GoogleAlgorithm(
            name: name, number: number, type: .rsa, bits: bits, binding: .init(scheme, hash, name: name))
    }

    private static func hmac(_ number: UInt, _ hash: HashAlgorithm) -> GoogleAlgorithm {
        let name = "HMAC_" + hash.rawValue
        return GoogleAlgorithm(
            name: name, number: number, type: .hmac, bits: hash.length * 8, binding: .init(.hmac, hash, name: name))
    }

    var purpose: (name: String, operations: KeyOperations) {
        switch binding?.scheme {
        case .hmac: ("MAC", [.macGenerate, .macVerify])
        case .oaep: ("ASYMMETRIC_DECRYPT", [.decrypt, .encrypt])
        case .pss, .pkcs1, nil: ("ASYMMETRIC_SIGN", [.sign, .verify])
        }
    }

    static func named(_ name: String?, of id: KeyVersion) throws(BackendError) -> GoogleAlgorithm {
        guard let found = all.first(where: { $0.name == name }) else {
            throw BackendError(key: id.text, unsupportedType: name ?? "missing")
        }
        return found
    }

    /// The algorithm of a new key. RSA defaults to `padding`, unless the key only decrypts.
    static func chosen(for key: KeySpecification, padding: GoogleSettings.Padding) throws(BackendError)
        -> GoogleAlgorithm
    {
        let decrypts = key.operations.contains(.decrypt) && !key.operations.contains(.sign)
        let wanted = key.binding ?? (decrypts ? AlgorithmBinding(.oaep, .sha256) : padding.binding)
        let found = all.first { row in
            guard row.type == (key.type == .secret ? .hmac : key.type), row.curve == key.curve,
                row.curve != nil || row.bits == key.bits
            else { return false }
            if let number = key.algorithmNumber { return row.number == number }
            return row.type != .rsa || (row.binding?.scheme == wanted.scheme && row.binding?.hash == wanted.hash)
        }
        if found == nil, let number = key.algorithmNumber {
            throw BackendError(
                .invalid, "the algorithm number \(number) is unknown, or does not match the key's type and size")
        }
        guard let found, key.publicExponent ?? 65_537 == 65_537 else {
            throw BackendError(
                .unsupported,
                "unsupported key type: with Google, use P-256, P-384, secp256k1, Ed25519, ML-DSA, RSA with 2048, 3072 or 4096"
                    + " bits (exponent 65537; SHA-256, or SHA-512 with 4096 bits), or HMAC with 160, 224, 256, 384 or 512 bits"
            )
        }
        return found
    }
}
