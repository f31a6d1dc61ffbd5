import KMSTransport
import Testing

/// What differs between versions of libcurl, in their own words.
struct LibcurlTests {
    @Test(arguments: [
        (0x07_4C_01, "OpenSSL/3.0.7", "3.0.16", nil as String?),
        (0x07_58_01, "OpenSSL/3.0.19", "3.5.1", nil),
        (0x08_15_00, "OpenSSL/4.0.0", "4.0.1", nil),
        (0x08_05_00, "(GnuTLS/3.8.3) OpenSSL/3.0.13", "3.0.13", nil),
        (0x07_4B_00, "OpenSSL/3.0.7", "3.0.16", "too old"),
        (0x08_15_00, "OpenSSL/4.0.0", "3.5.1", "this module uses OpenSSL 3.5.1"),
        (0x07_58_01, "GnuTLS/3.7.9", "3.0.16", "GnuTLS/3.7.9"),
        (0x08_05_00, "GnuTLS/3.8.3 (OpenSSL/3.0.13)", "3.0.13", "GnuTLS"),
    ])
    func itMustUseTheModulesOpenSSL(version: Int, tls: String, own: String, problem: String?) {
        let found = CurlLibrary.problem(version: UInt32(version), "x", tls: tls, ownOpenSSL: own)
        #expect(problem.map { found?.contains($0) == true } ?? (found == nil), "\(found ?? "none")")
    }

    @Test(
        "A server that starts or stops is no TLS error",
        arguments: [
            "OpenSSL SSL_connect: SSL_ERROR_SYSCALL in connection to kms:443 ",
            "OpenSSL SSL_connect: Connection reset by peer in connection to kms:443 ",
            "OpenSSL/3.0.19: error:0A000126:SSL routines::unexpected eof while reading",
            "error:0A000126:SSL routines::unexpected eof while reading",
            "TLS connect error: error:00000000:lib(0)::reason(0)",
            "TLS connect error: error:0A000126:SSL routines::unexpected eof while reading",
            "Recv failure: Connection reset by peer",
        ])
    func lost(text: String) { #expect(TransportError.isLostConnection(text)) }

    @Test(arguments: [
        "OpenSSL/3.0.19: error:0A00010B:SSL routines::wrong version number",
        "TLS connect error: error:0A00042E:SSL routines::tlsv1 alert protocol version",
    ])
    func notLost(text: String) { #expect(!TransportError.isLostConnection(text)) }
}
