import KMSTransport
import Testing

struct TLSFailureTests {
    @Test(
        "libcurl's message gives the cause",
        arguments: [
            ("OpenSSL/3.0.17: error:0A00010B:SSL routines::wrong version number", TLSFailure.notTLS),
            ("SSL certificate problem: unable to get local issuer certificate", .unknownCA),
            ("SSL certificate problem: self-signed certificate in certificate chain", .unknownCA),
            ("SSL certificate problem: certificate rejected", .distrustedCA),
            ("SSL certificate problem: certificate has expired", .expired),
            ("SSL certificate problem: certificate is not yet valid", .notYetValid),
            ("SSL: no alternative certificate subject name matches target host name 'kms'", .wrongName),
            ("SSL: public key does not match pinned public key", .wrongPin),
            ("error:0A00045C:SSL routines::tlsv13 alert certificate required, errno 0", .clientCertificateRejected),
            ("error:0A000415:SSL routines::sslv3 alert certificate expired", .clientCertificateRejected),
            ("error:0A000418:SSL routines::tlsv1 alert unknown ca", .clientCertificateRejected),
            ("error:05800074:x509 certificate routines::key values mismatch", .unusableClientKey),
            ("error:0A000410:SSL routines::sslv3 alert handshake failure", .noCommonCipher),
            ("error:0A00042E:SSL routines::tlsv1 alert protocol version", .wrongVersion),
            ("error:0A000438:SSL routines::tlsv1 alert internal error", nil),
        ] as [(String, TLSFailure?)])
    func cause(message: String, failure: TLSFailure?) { #expect(TLSFailure(curlMessage: message) == failure) }
}
