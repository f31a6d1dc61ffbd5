// SPDX-License-Identifier: Apache-2.0
import CLibSSL
import CommandSupport
import KMSAdmin
import KMSModel

/// A key that OpenSSL has loaded through the installed provider.
final class ProviderKey {
    /// It lives until the process ends, as the module cannot be unloaded.
    nonisolated(unsafe) private static let library: OpaquePointer? = {
        guard let path = OwnProvider.installedPath, let library = OSSL_LIB_CTX_new(),
            OSSL_PROVIDER_load(library, "default") != nil, OSSL_PROVIDER_load(library, path) != nil
        else { return nil }
        return library
    }()

    private let key: OpaquePointer?
    private let publicKey: OpaquePointer?

    init(reference: String, publicKey info: [UInt8]) throws {
        guard let library = Self.library else {
            throw CommandFailure(
                .input, "cannot load the OpenSSL provider",
                remedy: "Install kms-openssl, or put the provider into $OPENSSL_MODULES as kms.so.")
        }
        publicKey = info.withUnsafeBufferPointer {
            var start = $0.baseAddress
            return d2i_PUBKEY_ex(nil, &start, $0.count, library, "provider=default")
        }
        let input = BIO_new(BIO_s_mem())
        defer { BIO_free(input) }
        BIO_puts(input, reference)
        key = PEM_read_bio_PrivateKey_ex(input, nil, nil, nil, library, nil)
        try Self.require(key != nil && publicKey != nil, "loading the key reference")
    }

    deinit { [key, publicKey].forEach(EVP_PKEY_free) }

    private static func require(_ isDone: Bool, _ doing: String) throws {
        defer { ERR_clear_error() }
        guard !isDone else { return }
        var data: UnsafePointer<CChar>?
        let reason = ERR_reason_error_string(ERR_peek_error_data(&data, nil))
        let words = [reason, data].compactMap { $0.map { String(cString: $0) } }.filter { !$0.isEmpty }
        throw CommandFailure(
            .refused, "\(doing): \(words.isEmpty ? "the signature is invalid" : words.joined(separator: ": "))",
            remedy: "See the module's log.")
    }

    func sign(_ algorithm: SigningAlgorithm, doing: String) throws {
        let (signing, verifying) = (EVP_MD_CTX_new(), EVP_MD_CTX_new())
        defer { [signing, verifying].forEach(EVP_MD_CTX_free) }
        let (message, hash) = (Array("kmsctl doctor".utf8), algorithm.hash?.rawValue)
        var (signature, length) = ([UInt8](repeating: 0, count: 8_192), 8_192)
        var operation: OpaquePointer?
        func setPadding() -> Bool {
            guard case .rsaPSS = algorithm else { return true }
            return EVP_PKEY_CTX_set_rsa_padding(operation, RSA_PKCS1_PSS_PADDING) == 1
                && EVP_PKEY_CTX_set_rsa_pss_saltlen(operation, RSA_PSS_SALTLEN_DIGEST) == 1
        }
        try Self.require(
            EVP_DigestSignInit_ex(signing, &operation, hash, Self.library, nil, key, nil) == 1 && setPadding()
                && EVP_DigestSign(signing, &signature, &length, message, message.count) == 1, doing)
        try Self.require(
            EVP_DigestVerifyInit_ex(verifying, &operation, hash, Self.library, nil, publicKey, nil) == 1 && setPadding()
                && EVP_DigestVerify(verifying, signature, length, message, message.count) == 1, doing)
    }

    /// Connects a client and a server in memory. The client verifies the handshake's signature, but not the certificate.
    func handshake(isTLS13: Bool, binding: AlgorithmBinding?, doing: String) throws {
        let (context, certificate) = (SSL_CTX_new_ex(Self.library, nil, TLS_method()), X509_new_ex(Self.library, nil))
        let issuer = EVP_PKEY_new_raw_private_key_ex(
            Self.library, "ED25519", "provider=default", [UInt8](repeating: 1, count: 32), 32)
        let (client, server) = (SSL_new(context), SSL_new(context))
        defer {
            [client, server].forEach(SSL_free)
            SSL_CTX_free(context)
            X509_free(certificate)
            EVP_PKEY_free(issuer)
        }
        var (near, far): (OpaquePointer?, OpaquePointer?) = (nil, nil)
        try Self.require(
            client != nil && server != nil && certificate != nil && BIO_new_bio_pair(&near, 0, &far, 0) == 1, doing)
        SSL_set_bio(client, near, near)
        SSL_set_bio(server, far, far)
        X509_gmtime_adj(X509_getm_notBefore(certificate), 0)
        X509_gmtime_adj(X509_getm_notAfter(certificate), 0)
        try Self.require(X509_set_pubkey(certificate, publicKey) == 1 && X509_sign(certificate, issuer, nil) > 0, doing)
        try Self.require(
            SSL_use_certificate(server, certificate) == 1 && SSL_use_PrivateKey(server, key) == 1
                && SSL_set_cipher_list(server, "ECDHE") == 1, doing)
        SSL_ctrl(client, SSL_CTRL_SET_MAX_PROTO_VERSION, Int(isTLS13 ? TLS1_3_VERSION : TLS1_2_VERSION), nil)
        if let binding {
            var list = Array(
                "RSA\(binding.scheme == .pss ? "-PSS" : "")+\((binding.hash ?? .sha256).rawValue)".utf8CString)
            SSL_ctrl(server, SSL_CTRL_SET_SIGALGS_LIST, 0, &list)
        }
        SSL_set_connect_state(client)
        SSL_set_accept_state(server)
        for side in repeatElement([client, server], count: 4).joined() {
            let result = SSL_do_handshake(side)
            try Self.require(result == 1 || SSL_get_error(side, result) == SSL_ERROR_WANT_READ, doing)
        }
        try Self.require(SSL_is_init_finished(client) == 1 && SSL_is_init_finished(server) == 1, doing)
    }
}
