// SPDX-License-Identifier: Apache-2.0
import CLibSSL
import KMSChains
import KMSModel
import KMSSupport
import OpenSSLCrypto

extension CertificateUses {
    private static let knownCiphers: Locked<[String: Set<ObjectType>]> = Locked([:])

    /// Whether a block has another certificate beside this one. NGINX would keep only one of the same family.
    package func hasTwin(_ file: String) -> Bool { sites(using: file).contains { $0.certificates.count > 1 } }

    /// The families to which this certificate's key cannot change, because some clients would fail.
    package func unfitFamilies(of file: String, with chain: CertificateChain?) -> Set<ObjectType> {
        let blocks = sites(using: file).map { configuration.blocks[$0.block] }
        var unfit = hasTwin(file) ? [.ec, .rsa, .mldsa] : Set(blocks.flatMap(familiesWithoutCiphers))
        if let own = chain?.keyKind?.objectType { unfit.remove(own) }
        return unfit.union(blocks.flatMap(familiesWithoutSignatures))
    }

    private func familiesWithoutCiphers(in block: NginxConfiguration.Block) -> Set<ObjectType> {
        guard
            let ciphers = command("CipherString", in: block) ?? configuration.values(of: "ssl_ciphers", in: block).last,
            case let served = Self.families(ofCiphers: ciphers), served.count == 1
        else { return [] }
        // A port has the versions of its default server.
        let hasOnlyTLS13 = sites.allSatisfy { site in
            let protocols = configuration.directives("ssl_protocols", in: configuration.blocks[site.block])
            return protocols.flatMap { $0.words.dropFirst() } == ["TLSv1.3"]
        }
        return hasOnlyTLS13 ? [] : Set([.ec, .rsa]).subtracting(served)
    }

    /// For EC, this asks for the default curve.
    private func familiesWithoutSignatures(in block: NginxConfiguration.Block) -> Set<ObjectType> {
        guard let list = command("SignatureAlgorithms", in: block)?.lowercased() else { return [] }
        let names: [ObjectType: [String]] = [.ec: ["ecdsa+sha384", "secp384r1"], .rsa: ["rsa"], .mldsa: ["mldsa"]]
        return Set(names.filter { _, words in !words.contains { list.contains($0) } }.keys)
    }

    private func command(_ name: String, in block: NginxConfiguration.Block) -> String? {
        configuration.directives("ssl_conf_command", in: block).last { $0.value.lowercased() == name.lowercased() }?
            .words.last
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
