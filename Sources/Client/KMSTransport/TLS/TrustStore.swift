internal import COpenSSL
internal import KMSSupport

/// The certificates that a KMS's certificate must lead to, parsed once.
///
/// libcurl would parse the file for every new connection; with the system's 140 certificates that is 26 ms against
/// 1.4 ms, and needs the file, which a forked worker may no longer be allowed to read.
final class TrustStore: @unchecked Sendable {
    // @unchecked: X509_STORE locks for itself.
    let pointer: OpaquePointer
    /// One of them in PEM form; nil when there is none.
    let example: Secret?
    private let unparsed: UnparsedCertificates = UnparsedCertificates()
    private let lastAdded: Locked<[UInt8]> = Locked([])

    struct Source {
        /// PEM certificates, at least one.
        var pem: [UInt8]
        /// Whether each certificate is parsed now, and an unreadable one is an error. A system's collection may have a few
        /// of those, and its certificates are parsed when a chain needs them.
        var isStrict: Bool
    }

    init(_ sources: [Source]) throws(TransportError) {
        guard let store = X509_STORE_new() else { throw TrustStore.failure("out of memory") }
        pointer = store
        // As libcurl: an intermediate or server certificate in the file is trusted as it is.
        X509_STORE_set_flags(store, UInt(X509_V_FLAG_PARTIAL_CHAIN))
        guard unparsed.attach(to: store) else { throw TrustStore.failure("out of memory") }
        var example: Secret?
        for source in sources {
            let later = source.isStrict ? nil : unparsed
            guard let first = try TrustStore.add(source.pem, to: store, isStrict: source.isStrict, later: later) else {
                throw TrustStore.failure("no certificate found")
            }
            example = first
        }
        self.example = example
    }

    /// Adds the certificates of a PEM text, unless the last call has added the same text.
    func add(_ pem: [UInt8]) throws(TransportError) {
        guard lastAdded.withLock({ $0 != pem }) else { return }
        _ = try TrustStore.add(pem, to: pointer, isStrict: false)
        lastAdded.withLock { $0 = pem }
    }

    deinit { X509_STORE_free(pointer) }

    /// - Parameter later: gets the certificates after the first readable one.
    /// - Returns: the first certificate; nil: there is none.
    private static func add(
        _ pem: [UInt8], to store: OpaquePointer, isStrict: Bool, later: UnparsedCertificates? = nil
    ) throws(TransportError) -> Secret? {
        ERR_set_mark()
        defer { ERR_pop_to_mark() }
        var first: Secret?
        guard !pem.isEmpty, let blocks = CertificateBlocks.all(in: pem) else {
            throw failure("the input is empty or too large")
        }
        for (index, der) in blocks.enumerated() {
            if let later, let der, first != nil {
                later.append(der)
            } else if let certificate = der.flatMap(UnparsedCertificates.parse) {
                X509_STORE_add_cert(store, certificate)
                if first == nil { first = text(of: certificate) }
                X509_free(certificate)
            } else if isStrict {
                throw failure("certificate \(index + 1) cannot be read")
            }
        }
        return first
    }

    private static func text(of certificate: OpaquePointer) -> Secret? {
        guard let output = BIO_new(BIO_s_mem()) else { return nil }
        defer { BIO_free_all(output) }
        var start: UnsafeMutablePointer<CChar>?
        guard PEM_write_bio_X509(output, certificate) == 1 else { return nil }
        let count = BIO_ctrl(output, BIO_CTRL_INFO, 0, &start)
        return start.map { Secret(UnsafeRawBufferPointer(start: $0, count: count)) }
    }

    private static func failure(_ reason: String) -> TransportError {
        TransportError(
            .refused,
            "the CA certificates cannot be used: \(reason); ca_certs_file, ca_certs_dir and ca_certs expect"
                + " certificates in PEM format",
            wasNeverSent: true)
    }
}
