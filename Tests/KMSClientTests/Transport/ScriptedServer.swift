// SPDX-License-Identifier: Apache-2.0
import CLibSSL
import Foundation
import KMSSupport
import OpenSSLCrypto
import Testing

/// An HTTP server on 127.0.0.1, for the tests of what libcurl really sends and accepts.
final class ScriptedServer: Sendable {
    /// Gets the request line and the headers, and returns the whole response. Nil closes the connection.
    typealias Script = @Sendable (String) -> String?

    struct Request {
        /// The number of the connection, from 0.
        let connection: Int
        let header: String
    }

    private let listener: Listener
    private let acceptor: pthread_t
    private let log: Locked<[Request]>

    init(tls: ServerTLS? = nil, _ script: @escaping Script = { _ in ScriptedServer.response(200) }) throws {
        let listener = try #require(Listener())
        let log = Locked<[Request]>([])
        let thread = Thread.start {
            var pipe = sigset_t()
            sigaddset(&pipe, SIGPIPE)
            pthread_sigmask(SIG_BLOCK, &pipe, nil)
            for number in 0... {
                guard let socket = listener.accept() else { return }
                let thread = Thread.start {
                    ScriptedServer.serve(socket, tls) { header in
                        log.withLock { $0.append(Request(connection: number, header: header)) }
                        return script(header)
                    }
                }
                if let thread { pthread_detach(thread) }
            }
        }
        acceptor = try #require(thread)
        self.listener = listener
        self.log = log
    }

    deinit {
        listener.stopAccepting()
        pthread_join(acceptor, nil)
        listener.close()
    }

    var address: String { "127.0.0.1:\(listener.port)" }
    var requests: [Request] { log.withLock { $0 } }

    static func response(_ status: Int, _ body: String = "{}", headers: [String] = []) -> String {
        let lines = ["HTTP/1.1 \(status) X", "Content-Length: \(body.utf8.count)"] + headers
        return lines.joined(separator: "\r\n") + "\r\n\r\n" + body
    }

    /// The requests must have no body.
    private static func serve(_ socket: Int32, _ tls: ServerTLS?, _ script: Script) {
        let ssl = tls.flatMap { SSL_new($0.context) }
        defer {
            SSL_free(ssl)
            close(socket)
        }
        if let ssl {
            guard SSL_set_fd(ssl, socket) == 1, SSL_accept(ssl) == 1 else { return }
        }
        var header: [UInt8] = []
        var byte = UInt8()
        while ssl.map({ Int(SSL_read($0, &byte, 1)) }) ?? read(socket, &byte, 1) == 1 {
            header.append(byte)
            guard header.suffix(4) == [13, 10, 13, 10] else { continue }
            guard let text = script(String(decoding: header, as: UTF8.self)) else { return }
            _ = ssl.map { Int(SSL_write($0, text, Int32(text.utf8.count))) } ?? write(socket, text, text.utf8.count)
            header = []
        }
    }
}

/// The certificate and the TLS settings of a `ScriptedServer`.
final class ServerTLS: @unchecked Sendable {
    fileprivate let context: OpaquePointer

    init(_ key: PrivateKey, _ certificate: Certificate, hasTLS13: Bool = true, needsClientCertificate: Bool = false)
        throws
    {
        context = try #require(SSL_CTX_new(TLS_server_method()))
        let der = try key.der().withBytes { Array($0) }
        try #require(SSL_CTX_use_certificate_ASN1(context, Int32(certificate.der.count), certificate.der) == 1)
        try #require(SSL_CTX_use_PrivateKey_ASN1(EVP_PKEY_EC, context, der, der.count) == 1)
        if !hasTLS13 { SSL_CTX_ctrl(context, SSL_CTRL_SET_MAX_PROTO_VERSION, Int(TLS1_2_VERSION), nil) }
        if needsClientCertificate {
            SSL_CTX_set_verify(context, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT) { _, _ in 1 }
        }
    }

    deinit { SSL_CTX_free(context) }
}
