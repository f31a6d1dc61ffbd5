// SPDX-License-Identifier: Apache-2.0
internal import COpenSSL
package import KMSModel
internal import KMSSupport

// The encodings of RFC 9881. They work with an OpenSSL that lacks the algorithm, because a client needs no more than them.
extension ParameterSet {
    /// Why this process cannot compute with such keys; nil if it can.
    package func obstacle(in context: LibraryContext) -> String? {
        guard context.lacks(keyAlgorithm: name) else { return nil }
        let version = String(cString: OpenSSL_version(OPENSSL_VERSION_STRING))
        return "\(name) needs OpenSSL \(openSSL) or newer, but this is \(version)"
    }

    static func named(_ object: OpaquePointer?) -> ParameterSet? {
        let oid = OID(object)?.description
        return all.first { $0.oid == oid }
    }

    /// Calls an OpenSSL function that takes over an object identifier and bytes.
    private func handOver(
        _ bytes: UnsafeRawBufferPointer, to set: (OpaquePointer, UnsafeMutablePointer<UInt8>, Int32) -> Int32
    ) throws(CryptoError) {
        let object = try OID(stringLiteral: oid).object()
        let copy = CRYPTO_memdup(bytes.baseAddress, bytes.count, nil, 0)
        if let copy, set(object, copy.assumingMemoryBound(to: UInt8.self), Int32(clamping: bytes.count)) == 1 { return }
        ASN1_OBJECT_free(object)
        CRYPTO_clear_free(copy, bytes.count, nil, 0)
        throw CryptoError("out of memory")
    }

    // MARK: Public keys

    package func subjectPublicKeyInfo(_ key: [UInt8]) throws(CryptoError) -> [UInt8] {
        guard let info = X509_PUBKEY_new() else { throw CryptoError("out of memory") }
        defer { X509_PUBKEY_free(info) }
        try write(key, to: info)
        return try DER.encode("the public key") { i2d_X509_PUBKEY(info, $0) }
    }

    /// - Parameter info: an X509_PUBKEY.
    func write(_ key: [UInt8], to info: OpaquePointer) throws(CryptoError) {
        guard key.count == publicKeyLength else {
            throw CryptoError("an \(name) public key has \(publicKeyLength) bytes, not \(key.count)")
        }
        try key.withBytes { bytes throws(CryptoError) in
            try handOver(bytes) { X509_PUBKEY_set0_param(info, $0, V_ASN1_UNDEF, nil, $1, $2) }
        }
    }

    /// Reads a SubjectPublicKeyInfo, of which each key has exactly one; nil for other algorithms.
    static func publicKey(in der: [UInt8]) -> (set: ParameterSet, bytes: [UInt8])? {
        all.lazy.filter { $0.publicKeyLength < der.count }.map { ($0, Array(der.suffix($0.publicKeyLength))) }
            .first { (try? $0.subjectPublicKeyInfo($1)) == der }
    }

    // MARK: Private keys

    /// The form with only the seed, which every KMS accepts.
    func pkcs8(seed: Secret) throws(CryptoError) -> Secret {
        guard seed.count == seedLength else {
            throw CryptoError("an \(name) seed has \(seedLength) bytes, not \(seed.count)")
        }
        guard let info = PKCS8_PRIV_KEY_INFO_new() else { throw CryptoError("out of memory") }
        defer { PKCS8_PRIV_KEY_INFO_free(info) }
        try Secret(joining: [Secret([0x80, UInt8(clamping: seedLength)]), seed]).withBytes {
            bytes throws(CryptoError) in
            try handOver(bytes) { PKCS8_pkey_set0(info, $0, 0, V_ASN1_UNDEF, nil, $1, $2) }
        }
        guard let der = KeyFile.der(info) else { throw CryptoError("cannot encode the key") }
        return der
    }

    /// Reads PKCS #8; nil for other algorithms. The seed is nil if there is only the expanded key.
    static func privateKey(in der: Secret, _ context: LibraryContext) -> (set: ParameterSet, seed: Secret?)? {
        ParsedDER.with(
            der, in: context, { d2i_PKCS8_PRIV_KEY_INFO(nil, $0, $1) }, free: { PKCS8_PRIV_KEY_INFO_free($0) }
        ) { info in
            var object: OpaquePointer?
            var bytes: UnsafePointer<UInt8>?
            var count: Int32 = 0
            guard PKCS8_pkey_get0(&object, &bytes, &count, nil, info) == 1, let set = named(object) else { return nil }
            return (set, set.seed(in: UnsafeRawBufferPointer(start: bytes, count: Int(count))))
        }
    }

    /// Whether a public or expanded key was generated from this seed. It detects mix-ups and damaged seeds, not forgeries.
    func key(_ key: UnsafeRawBufferPointer, follows seed: Secret, in context: LibraryContext) -> Bool {
        let (method, hash) = (context.asDefault { EVP_MD_fetch(context.pointer, seedHash, nil) }, EVP_MD_CTX_new())
        defer {
            EVP_MD_CTX_free(hash)
            EVP_MD_free(method)
        }
        var mark = [UInt8](repeating: 0, count: 32)
        return method != nil && hash != nil && EVP_DigestInit_ex2(hash, method, nil) == 1
            && seed.withBytes { EVP_DigestUpdate(hash, $0.baseAddress, $0.count) } == 1
            && EVP_DigestUpdate(hash, seedSuffix, seedSuffix.count) == 1
            && EVP_DigestFinalXOF(hash, &mark, 32) == 1 && key.indices.contains { key[$0...].starts(with: mark) }
    }

    /// The content is `[0] seed`, a SEQUENCE of seed and expanded key, or the bare seed of older programs. Bouncy Castle
    /// 1.79 puts it into an OCTET STRING.
    private func seed(in content: UnsafeRawBufferPointer) -> Secret? {
        let length = UInt8(clamping: seedLength)
        let rest = content.count - 4
        let both = [0x30, 0x82, UInt8(clamping: rest >> 8), UInt8(truncatingIfNeeded: rest), 0x04, length]
        let header =
            content.count == seedLength
            ? [] : content.count == seedLength + 2 ? [content.first == 0x04 ? 0x04 : 0x80, length] : both
        guard content.starts(with: header), content.count >= header.count + seedLength else { return nil }
        return Secret(content.dropFirst(header.count).prefix(seedLength))
    }
}

extension PrivateKey {
    /// Fails if a part does not belong to the key's seed. It ignores empty parts, and keys without a seed.
    package func checkSeed(expandedKey: [UInt8], subjectPublicKeyInfo info: [UInt8]) throws(CryptoError) {
        guard let seed, case .seeded(let set) = kind else { return }
        guard expandedKey.isEmpty || expandedKey.count == set.expandedKeyLength else {
            throw CryptoError(
                "an expanded \(set.name) key has \(set.expandedKeyLength) bytes, not \(expandedKey.count)")
        }
        for part in [expandedKey, info]
        where !part.isEmpty && !part.withUnsafeBytes({ set.key($0, follows: seed, in: context) }) {
            throw CryptoError("the expanded key or the public key does not belong to the seed")
        }
    }
}
