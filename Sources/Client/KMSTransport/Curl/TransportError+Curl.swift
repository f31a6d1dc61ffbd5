internal import CCurl

extension TransportError {
    /// libcurl's result in our terms, with what the operator can do about it.
    ///
    /// - Parameters:
    ///   - detail: libcurl's own text (CURLOPT_ERRORBUFFER), which never has headers; may be empty.
    ///   - refusal: why we ended the transfer, if it was us.
    init(
        code: CURLcode, detail: String, endpoint: String, server: String = "the KMS",
        refusal: ResponseReceiver.Refusal? = nil
    ) {
        let text = detail.isEmpty ? String(cString: curl_easy_strerror(code)) : detail
        switch refusal {
        case .tooLarge: self.init(.protocolViolation, "\(endpoint): the response is larger than allowed")
        case .noMemory: self.init(.noMemory, "\(endpoint): there is not enough memory for the response")
        case nil:
            let kind = TransportError.kind(of: code, text)
            let failure = kind == .tls ? TLSFailure(curlMessage: text) : nil
            let remedy = failure?.remedy(server: server) ?? TransportError.remedy(kind, code, text, server)
            self.init(kind, "\(endpoint): \(text)" + (remedy.map { "; " + $0 } ?? ""))
            tlsFailure = failure
        }
    }

    private static func kind(of code: CURLcode, _ text: String) -> Kind {
        switch code {
        case CURLE_COULDNT_RESOLVE_HOST, CURLE_COULDNT_RESOLVE_PROXY: .resolution
        case CURLE_COULDNT_CONNECT, CURLE_PROXY: .connection
        case CURLE_OPERATION_TIMEDOUT: .timedOut
        case CURLE_SSL_CONNECT_ERROR: isLostConnection(text) ? .connection : .tls
        case CURLE_PEER_FAILED_VERIFICATION, CURLE_SSL_CACERT_BADFILE, CURLE_SSL_CIPHER, CURLE_SSL_ISSUER_ERROR,
            CURLE_SSL_PINNEDPUBKEYNOTMATCH, CURLE_SSL_INVALIDCERTSTATUS:
            .tls
        case CURLE_RECV_ERROR where text.contains(refusedTunnel): .connection
        // The server may refuse our certificate, or its absence, only when TLS 1.3 is already up.
        case CURLE_SEND_ERROR, CURLE_RECV_ERROR: text.contains("alert") ? .tls : .interrupted
        case CURLE_GOT_NOTHING, CURLE_PARTIAL_FILE, CURLE_AGAIN: .interrupted
        case CURLE_UNSUPPORTED_PROTOCOL, CURLE_WEIRD_SERVER_REPLY, CURLE_WRITE_ERROR, CURLE_FILESIZE_EXCEEDED,
            CURLE_BAD_CONTENT_ENCODING:
            .protocolViolation
        case CURLE_OUT_OF_MEMORY: .noMemory
        case CURLE_SSL_CERTPROBLEM, CURLE_URL_MALFORMAT, CURLE_FAILED_INIT, CURLE_NOT_BUILT_IN, CURLE_UNKNOWN_OPTION,
            CURLE_BAD_FUNCTION_ARGUMENT, CURLE_RECURSIVE_API_CALL:
            .refused
        default: .interrupted
        }
    }

    /// Whether the connection ended during the handshake without a word of TLS: a server that starts or stops.
    ///
    /// - Parameter text: libcurl's, of any version, for CURLE_SSL_CONNECT_ERROR.
    package static func isLostConnection(_ text: String) -> Bool {
        let signs = [
            "OpenSSL SSL_connect:",  // OpenSSL has no error of its own for it
            "error:00000000",  // the same from libcurl 8.11 on
            "error:80",  // one of the operating system
            "Recv failure", "Send failure", "unexpected eof",
        ]
        return signs.contains { text.contains($0) }
    }

    /// How libcurl begins when a proxy answers CONNECT with something else than 200.
    private static var refusedTunnel: String { "CONNECT tunnel failed" }

    private static func remedy(_ kind: Kind, _ code: CURLcode, _ text: String, _ server: String) -> String? {
        switch kind {
        case .resolution where code == CURLE_COULDNT_RESOLVE_PROXY:
            return "check the host name of the proxy (proxy in the configuration, else HTTPS_PROXY)"
        case .resolution: return "check the host name of the endpoint and this machine's DNS"
        case .connection where text.contains("response 407"):
            return "the proxy requires a user name and a password: proxy = \"http://user:password@host:port\""
        case .connection where text.contains(refusedTunnel):
            return "the proxy denies connections to \(server): allow it there, or add \(server) to no_proxy"
        case .connection where code == CURLE_PROXY: return "check that the scheme matches the proxy's type"
        case .connection: return "check that \(server) is running and that the endpoint, port and firewall are correct"
        case .tls, .timedOut, .interrupted, .protocolViolation, .refused, .noMemory: return nil
        }
    }
}
