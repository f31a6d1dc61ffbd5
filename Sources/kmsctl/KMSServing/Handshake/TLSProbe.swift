// SPDX-License-Identifier: Apache-2.0
import CLibSSL
import CommandSupport
import Glibc
import KMSChains
import KMSModel
import KMSTransport
import OpenSSLCrypto

/// A handshake with a server, to see the chain that it sends.
///
/// The caller compares that chain with a known one, so no CA is involved. The handshake proves that the key signs.
package struct TLSProbe: Hashable, Codable, Sendable {
    package struct Failure: Error {
        package let reason: String
        package let isConnected: Bool
        /// Whether the connection failed or timed out, so that another handshake would too.
        package let isUnresponsive: Bool
        /// Whether one side has turned off the protocol version.
        package var lacksVersion: Bool = false

        package init(reason: String, isConnected: Bool = true, isTimeout: Bool = false) {
            self.reason = reason
            self.isConnected = isConnected
            isUnresponsive = isTimeout || !isConnected
        }
    }

    package struct Handshake {
        /// As they were sent. There is at least one.
        package let certificates: [Certificate]
        /// The server's message that has its signature.
        package let signedMessage: [UInt8]
    }

    private final class SignedMessage {
        var bytes: [UInt8] = []
        /// With TLS 1.2, a server that requires a client certificate ends the handshake only after that.
        var isVerified: Bool = false
    }

    package let address: SocketAddress
    package private(set) var serverName: String?
    package var usesProxyProtocol: Bool = false
    package var startTLS: StartTLS?
    package var isLimitedToTLS12: Bool = false
    /// The TLS 1.2 ciphers to offer; nil for OpenSSL's default.
    package var ciphers: String?

    package init(_ address: SocketAddress, serverName: String?) {
        (self.address, self.serverName) = (address, serverName)
    }

    package var text: String {
        address.text + (serverName.map { " for \($0)" } ?? "") + (isLimitedToTLS12 ? " with TLS 1.2" : "")
    }

    package func renamed(_ name: String?) -> TLSProbe {
        var probe = self
        probe.serverName = name
        return probe
    }

    package func certificates(like expected: Certificate?) throws(Failure) -> [Certificate] {
        try handshake(like: expected).certificates
    }

    /// - Parameter expected: selects among the RSA and EC certificates of one server.
    package func handshake(like expected: Certificate?) throws(Failure) -> Handshake {
        if let algorithms = expected.flatMap(Self.algorithms) {
            do {
                return try handshake(offering: algorithms)
            } catch {
                if error.isUnresponsive || error.lacksVersion { throw error }
            }
        }
        // The server may still have a certificate with another type of key.
        return try handshake(offering: nil)
    }

    private func handshake(offering algorithms: String?) throws(Failure) -> Handshake {
        let handler = signal(SIGPIPE, SIG_IGN)
        defer { signal(SIGPIPE, handler) }
        guard let socket = address.connect(SOCK_STREAM) else {
            throw Failure(reason: Self.systemError, isConnected: false)
        }
        defer { close(socket) }
        if usesProxyProtocol { _ = write(socket, "PROXY UNKNOWN\r\n", "PROXY UNKNOWN\r\n".utf8.count) }
        try startTLS?.negotiate(on: socket)
        let context = SSL_CTX_new(TLS_client_method())
        defer { SSL_CTX_free(context) }
        guard let ssl = SSL_new(context) else { throw Failure(reason: "OpenSSL cannot create a connection") }
        let message = Self.signedMessage(of: ssl)
        defer { withExtendedLifetime(message) { SSL_free(ssl) } }
        SSL_set_fd(ssl, socket)
        if isLimitedToTLS12 { SSL_ctrl(ssl, SSL_CTRL_SET_MAX_PROTO_VERSION, Int(TLS1_2_VERSION), nil) }
        if let ciphers, SSL_set_cipher_list(ssl, ciphers) != 1 { throw Failure(reason: "OpenSSL lacks these ciphers") }
        for case (let option, let value?) in [
            (SSL_CTRL_SET_TLSEXT_HOSTNAME, serverName), (SSL_CTRL_SET_SIGALGS_LIST, algorithms),
        ] {
            var text = Array(value.utf8CString)
            SSL_ctrl(ssl, option, 0, &text)
        }
        ERR_clear_error()
        defer { ERR_clear_error() }
        let isComplete = SSL_connect(ssl) == 1
        if !isComplete, case let failure = Self.lastFailure, !message.isVerified { throw failure }
        defer { if isComplete { SSL_shutdown(ssl) } }
        let stack = SSL_get_peer_cert_chain(ssl)
        let chain = (0..<max(0, OPENSSL_sk_num(stack))).compactMap { index -> Certificate? in
            var der: UnsafeMutablePointer<UInt8>?
            let count = i2d_X509(OpaquePointer(OPENSSL_sk_value(stack, index)), &der)
            defer { CRYPTO_free(der, nil, 0) }
            return try? Certificate(
                der: Array(UnsafeBufferPointer(start: der, count: Int(max(0, count)))), in: ToolContext.get())
        }
        guard !chain.isEmpty else { throw Failure(reason: "the server sent no certificate") }
        return Handshake(certificates: chain, signedMessage: message.bytes)
    }

    /// The handshake fills it. It must outlive the connection.
    private static func signedMessage(of ssl: OpaquePointer) -> SignedMessage {
        let message = SignedMessage()
        SSL_ctrl(ssl, SSL_CTRL_SET_MSG_CALLBACK_ARG, 0, Unmanaged.passUnretained(message).toOpaque())
        SSL_set_msg_callback(ssl) { isSent, _, type, start, count, _, message in
            let bytes = UnsafeRawBufferPointer(start: start, count: count)
            guard type == SSL3_RT_HANDSHAKE, let kind = bytes.first.map(CInt.init), let message else { return }
            let signed = Unmanaged<SignedMessage>.fromOpaque(message).takeUnretainedValue()
            if isSent != 0 {
                // The numbers of OpenSSL's own states differ between its versions.
                if kind == SSL3_MT_FINISHED { signed.isVerified = !signed.bytes.isEmpty }
            } else if kind == SSL3_MT_CERTIFICATE_VERIFY || kind == SSL3_MT_SERVER_KEY_EXCHANGE {
                signed.bytes = Array(bytes)
            }
        }
        return message
    }

    private static var lastFailure: Failure {
        let error = ERR_peek_last_error()
        let isTimeout = errno == EAGAIN && error == 0
        var failure = Failure(
            reason: ERR_reason_error_string(error).map { String(cString: $0) } ?? systemError, isTimeout: isTimeout)
        failure.lacksVersion = [
            SSL_R_TLSV1_ALERT_PROTOCOL_VERSION, SSL_R_UNSUPPORTED_PROTOCOL, SSL_R_NO_PROTOCOLS_AVAILABLE,
        ].contains(ERR_GET_REASON(error))
        return failure
    }

    private static var systemError: String {
        errno == EAGAIN || errno == EINPROGRESS ? "timed out" : String(cString: strerror(errno))
    }

    private static func algorithms(of certificate: Certificate) -> String? {
        switch try? PublicKey(subjectPublicKeyInfo: certificate.subjectPublicKeyInfo, in: ToolContext.get()).kind() {
        case .rsa?: "RSA-PSS+SHA256:RSA-PSS+SHA384:RSA-PSS+SHA512:RSA+SHA256:RSA+SHA384:RSA+SHA512"
        case .ec(.ed25519)?, .ec(.ed448)?: "ed25519:ed448"
        case .ec?: "ECDSA+SHA256:ECDSA+SHA384:ECDSA+SHA512"
        case .seeded?: "mldsa44:mldsa65:mldsa87"
        case nil: nil
        }
    }
}

extension CertificateChain {
    /// Whether a server sent this chain. It may add certificates, such as the root or those of its trust store.
    package func isSent(as certificates: [Certificate]) -> Bool {
        certificates.first?.der == leaf.der && Set(certificates.map(\.der)).isSuperset(of: der)
    }
}
