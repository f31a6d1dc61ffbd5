// SPDX-License-Identifier: Apache-2.0
import CLibSSL
import KMSModel
import KMSSupport

extension CertificateUses {
    private static let knownCiphers: Locked<[String: Set<ObjectType>]> = Locked([:])

    /// Whether a block has another certificate beside this one. NGINX would keep only one of the same family.
    package func hasTwin(_ file: String) -> Bool { sites(using: file).contains { $0.certificates.count > 1 } }

    /// The families to which this certificate's key cannot change, because some clients would fail.
    package func unfitFamilies(of file: String) -> Set<ObjectType> {
        guard !hasTwin(file) else { return [.ec, .rsa, .mldsa] }
        return sites(using: file).reduce(into: []) { unfit, site in
            let block = configuration.blocks[site.block]
            let protocols = configuration.directives("ssl_protocols", in: block).flatMap { $0.words.dropFirst() }
            guard protocols != ["TLSv1.3"], let ciphers = configuration.values(of: "ssl_ciphers", in: block).last,
                case let served = Self.families(ofCiphers: ciphers), !served.isEmpty
            else { return }
            unfit.formUnion(Set([.ec, .rsa]).subtracting(served))
        }
    }

    /// Those that can sign a TLS 1.2 handshake.
    private static func families(ofCiphers list: String) -> Set<ObjectType> {
        if let known = knownCiphers.withLock({ $0[list] }) { return known }
        let context = SSL_CTX_new(TLS_server_method())
        defer {
            SSL_CTX_free(context)
            ERR_clear_error()
        }
        guard context != nil, SSL_CTX_set_cipher_list(context, list) == 1 else { return [] }
        let ciphers = SSL_CTX_get_ciphers(context)
        var families: Set<ObjectType> = []
        for index in 0..<max(0, OPENSSL_sk_num(ciphers)) {
            let cipher = OpaquePointer(OPENSSL_sk_value(ciphers, index))
            guard SSL_CIPHER_get_kx_nid(cipher) == NID_kx_ecdhe else { continue }
            if SSL_CIPHER_get_auth_nid(cipher) == NID_auth_ecdsa { families.insert(.ec) }
            if SSL_CIPHER_get_auth_nid(cipher) == NID_auth_rsa { families.insert(.rsa) }
        }
        knownCiphers.withLock { $0[list] = families }
        return families
    }
}
