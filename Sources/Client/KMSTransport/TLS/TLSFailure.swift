/// Why a TLS handshake failed. libcurl has one code for most causes, so this is the only place that reads its text.
package enum TLSFailure: Sendable, CaseIterable {
    case notTLS
    case unknownCA
    case distrustedCA
    case expired
    case notYetValid
    case wrongName
    case wrongPin
    case clientCertificateRejected
    case unusableClientKey
    case noCommonCipher
    case wrongVersion

    /// - Parameter text: libcurl's error message, which quotes OpenSSL's.
    package init?(curlMessage text: String) {
        guard let found = Self.allCases.first(where: { $0.phrases.contains { text.contains($0) } }) else { return nil }
        self = found
    }

    private var phrases: [String] {
        switch self {
        case .notTLS: ["wrong version number", "packet length too long", "http request", "record layer failure"]
        case .unknownCA: ["local issuer", "get issuer", "self-signed", "self signed", "unable to verify"]
        case .distrustedCA: ["certificate rejected"]
        case .expired: ["has expired"]
        case .notYetValid: ["not yet valid"]
        case .wrongName: ["subject name"]
        case .wrongPin: ["pinned public key"]
        case .clientCertificateRejected:
            ["alert certificate ", "alert bad certificate", "alert unsupported certificate", "alert unknown ca"]
        case .unusableClientKey: ["key values mismatch", "private key", "client certificate"]
        case .noCommonCipher: ["alert handshake failure"]
        case .wrongVersion: ["protocol version", "unsupported protocol"]
        }
    }

    /// Whether the same settings can work again once the server is repaired.
    package var isFaultOfServer: Bool { self == .expired || self == .notYetValid || self == .notTLS }

    /// The remedy in a log line.
    func remedy(server: String) -> String {
        switch self {
        case .notTLS: "this port does not speak TLS: check the endpoint"
        case .unknownCA:
            "set ca_certs_file to the file with \(server)'s CA certificate, or add it to the system trust store"
        case .distrustedCA: "the trust settings of \(server)'s CA certificate exclude TLS servers: check the CA file"
        case .expired:
            "renew \(server)'s certificate or this machine's copy of its CA certificate, or correct this machine's clock"
        case .notYetValid: "correct this machine's clock"
        case .wrongName:
            "use a host name from \(server)'s certificate in the endpoint, or set it in tls_server_name"
        case .wrongPin:
            "\(server)'s key does not match pinned_public_keys: was it replaced, or is this the wrong server?"
        case .clientCertificateRejected:
            "\(server) requires a client certificate that it trusts: check cert_file and key_file"
        case .unusableClientKey: "check cert_file and key_file"
        case .noCommonCipher: "\(server) accepts none of this machine's TLS versions and ciphers"
        case .wrongVersion: "\(server) does not support TLS 1.2 or newer, or the version that min_tls_version requires"
        }
    }
}
