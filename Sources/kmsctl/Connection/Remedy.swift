import KMSTransport

/// What helps against a connection that does not come about.
enum Remedy {
    /// Where the reader gives what is missing.
    enum Place {
        /// Options and variables of kmsctl.
        case commandLine
        /// The module's configuration.
        case module
    }

    static func of(
        _ error: TransportError, at url: EndpointURL, place: Place, proxy: ProxySettings, hasClientCertificate: Bool
    ) -> String? {
        switch error.kind {
        case .tls: return ofTLS(error.tlsFailure, at: url, place: place)
        case .refused:
            return hasClientCertificate
                ? "Check cert_file and key_file: the key must be the one of the certificate, in PEM, without a passphrase."
                : "Check the CA file and the address."
        case .resolution, .connection, .timedOut, .interrupted, .protocolViolation, .noMemory: break
        }
        if proxy.applies(to: url.host) {
            return
                "The connection goes through the proxy \(proxy.shownAddress) (\(proxy.origin)): check that it runs and"
                + " allows connections to \(url.host), or put \(url.host) into no_proxy."
        }
        switch error.kind {
        case .timedOut:
            return "There is no answer in time: the KMS hangs, is stopped or overloaded, or a firewall drops the"
                + " request. Look at the KMS's log" + (place == .commandLine ? ", or give --timeout." : ".")
        case .connection, .interrupted:
            // Of the first connection the transport's message says what to check; doctor comes here after TCP worked.
            guard place == .module || error.kind == .interrupted else { return nil }
            return "The connection ends before an answer comes: the KMS is starting or stopping, or this port is"
                + " not that of a KMS. Look at its log, and check the endpoint."
        case .protocolViolation: return "Check that \(url) is the address of a KMS."
        case .resolution, .tls, .refused, .noMemory: return nil
        }
    }

    /// For a 404 where the session begins: something answers, but not the API.
    static func notAnAPI(_ url: EndpointURL) -> String {
        let hint = url.path.isEmpty ? "" : " Usually it has no path: try the address without \(url.path)."
        return "Is \(url) the API of the KMS?" + hint
    }

    private static func ofTLS(_ failure: TLSFailure?, at url: EndpointURL, place: Place) -> String {
        switch failure {
        case .notTLS: "Port \(url.port) of \(url.host) does not speak TLS: check the port of the endpoint."
        case .unusableClientKey: "Check cert_file and key_file: the key must be the one of the certificate."
        case .wrongName:
            "Use a host name or address in the endpoint that the KMS's certificate contains, or give that in"
                + " tls_server_name; the setting tls.names of kmsd puts names into it."
        case .wrongPin:
            "The KMS has another key than pinned_public_keys allow. If that is on purpose, pin the new one as"
                + " well. Otherwise something is intercepting the connection."
        case .wrongVersion: "The KMS does not speak the version of TLS that min_tls_version asks for."
        case .expired: "Renew the KMS's certificate, or correct this machine's clock."
        case .notYetValid: "Correct this machine's clock."
        case .clientCertificateRejected:
            "The KMS wants a client certificate that it knows: check cert_file and key_file."
        case .unknownCA where place == .commandLine:
            "For kmsctl the KMS's certificate authority is --ca-file or KMSCTL_CA_FILE."
        case .unknownCA: "Give the KMS's certificate authority in ca_certs_file (or --ca-file)."
        case .noCommonCipher, nil:
            "The TLS handshake fails: compare TLS versions, ciphers and certificates of this machine and the KMS."
        }
    }
}
