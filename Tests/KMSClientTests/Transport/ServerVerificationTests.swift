// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

@Suite("A credential goes only to a KMS that the slot's TLS settings accept")
struct ServerVerificationTests {
    private let folder: ConfigurationFolder
    private let context: LibraryContext
    private let ca: TestCA
    private let key: PrivateKey

    private let named = "tls_server_name = 'kms.test'\n"
    private let trusted = "tls_server_name = 'kms.test'\nca_certs_file = 'ca.pem'\n"

    init() throws {
        folder = try ConfigurationFolder()
        context = try TestContext.get()
        ca = try TestCA("KMS CA")
        key = try PrivateKey.generateEC(.nistP256, in: context)
        try write(ca.certificate, to: "ca.pem")
        try write(TestCA("Other CA").certificate, to: "other.pem")
    }

    @Test func theNameMustMatch() throws {
        let server = try server()
        try expect(.wrongName, server, "ca_certs_file = 'ca.pem'")
        try expect(.wrongName, server, "ca_certs_file = 'ca.pem'\ntls_server_name = 'other.test'")
        try expect(nil, server, trusted)
    }

    @Test func theCAMustBeTrusted() throws {
        let server = try server()
        try expect(.unknownCA, server, named + "ca_certs_file = 'other.pem'")
        try expect(nil, server, named + "ca_certs_dir = '\(folder.path)'")
    }

    @Test func aSelfSignedCertificateMustBeConfiguredAsACA() throws {
        let certificate = try key.certificate(from: time(days: -1), names: ["kms.test"])
        let server = try ScriptedServer(tls: ServerTLS(key, certificate))
        try expect(.unknownCA, server, trusted)
        try write(certificate, to: "ca.pem")
        try expect(nil, server, trusted)
    }

    @Test func theCertificateMustBeValidNow() throws {
        try expect(.expired, server(from: -100), trusted)
        try expect(.notYetValid, server(from: 1), trusted)
    }

    @Test func aPinIsNeededInAdditionToTheCA() throws {
        let server = try server()
        let (own, other) = (try pin(key), try pin(ca.key))
        try expect(.wrongPin, server, trusted + "pinned_public_keys = ['\(other)']")
        try expect(.unknownCA, server, named + "ca_certs_file = 'other.pem'\npinned_public_keys = ['\(own)']")
        try expect(nil, server, trusted + "pinned_public_keys = ['\(other)', '\(own)']")
    }

    @Test func theMinimumVersionApplies() throws {
        let old = try server(hasTLS13: false)
        try expect(.wrongVersion, old, trusted + "min_tls_version = '1.3'")
        try expect(nil, old, trusted)
        try expect(nil, server(), trusted + "min_tls_version = '1.3'")
    }

    @Test func theClientCertificateIsPresented() throws {
        try folder.write(TestIdentity.certificate, to: "client.crt")
        try folder.write(TestIdentity.privateKey, to: "client.key")
        let server = try server(hasTLS13: false, needsClientCertificate: true)
        #expect(try failure(of: transport(server, trusted)) != nil && server.requests.isEmpty)
        try expect(nil, server, trusted + "cert_file = 'client.crt'\nkey_file = 'client.key'")
    }

    @Test func theCAFileIsReadAgainOnlyAfterAnExpiry() throws {
        let server = try server()
        let expired = try ca.certificate.renewed(serialNumber: [1], validity: 0...1, by: ca.key, in: context)
        for (first, cause) in [(expired, TLSFailure.expired), (try TestCA("Other CA").certificate, .unknownCA)] {
            try write(first, to: "ca.pem")
            let transport = try transport(server, trusted)
            #expect(failure(of: transport)?.tlsFailure == cause)
            try write(ca.certificate, to: "ca.pem")
            #expect((failure(of: transport) == nil) == (cause == .expired))
        }
    }

    @Test func aCAFileReplacesTheSystemTrustStore() async {
        // The test changes the environment, so it gets a process of its own.
        await #expect(processExitsWith: .success) {
            let test = try ServerVerificationTests()
            let server = try test.server()
            setenv("SSL_CERT_FILE", test.folder.path + "/ca.pem", 1)
            try test.expect(nil, server, test.named)
            try test.expect(.unknownCA, server, test.named + "ca_certs_file = 'other.pem'")
            try test.expect(nil, server, test.named + "ca_certs_file = 'other.pem'\nca_certs_system = true")
            setenv("SSL_CERT_FILE", test.folder.path + "/other.pem", 1)
            try test.expect(.unknownCA, server, test.named)
        }
    }

    @Test func aLaterCAOfTheSystemIsJudgedLikeTheFirst() async {
        await #expect(processExitsWith: .success) { try ServerVerificationTests().checkSystemCAs() }
    }

    /// Only the first CA is parsed at the start. The file is gone before the first request, as for a forked worker.
    private func checkSystemCAs() throws {
        func cause(_ certificate: Certificate, trusting blocks: [String]) throws -> TLSFailure? {
            let first = String(decoding: try TestCA("First CA").certificate.pem(), as: UTF8.self)
            let file = try folder.write(first + blocks.joined(), to: "system.pem")
            setenv("SSL_CERT_FILE", file, 1)
            let server = try ScriptedServer(tls: ServerTLS(key, certificate))
            let transport = try transport(server, named)
            unlink(file)
            let error = failure(of: transport)
            #expect(server.requests.count == (error == nil ? 1 : 0))
            return error.map { $0.tlsFailure ?? .unknownCA }
        }
        func pem(_ der: [UInt8], _ label: String = "CERTIFICATE") throws -> String {
            try der.withUnsafeBytes { try PEM.text(label, $0).text }
        }
        let issued = try key.certificate(from: time(days: -1), names: ["kms.test"], by: ca)
        let selfSigned = try key.certificate(from: time(days: -1), names: ["kms.test"])
        let right = try pem(ca.certificate.der)
        let namesake = try pem(TestCA("KMS CA").certificate.der)
        let expired = try pem(ca.certificate.renewed(serialNumber: [1], validity: 0...1, by: ca.key, in: context).der)
        let damaged = try pem(Array(ca.certificate.der.dropLast(9))) + pem([0x30, 0x03, 0x30, 0x01, 0x02])
        // OpenSSL's trust settings follow the certificate. These reject it for TLS servers.
        let rejection: [UInt8] = [0x30, 0x0C, 0xA0, 0x0A, 0x06, 0x08, 0x2B, 6, 1, 5, 5, 7, 3, 1]

        #expect(try cause(issued, trusting: [damaged, namesake, expired, right]) == nil)
        #expect(try cause(issued, trusting: [pem(issued.der)]) == nil)
        #expect(try cause(selfSigned, trusting: [pem(selfSigned.der)]) == nil)
        #expect(try cause(selfSigned, trusting: [right]) == .unknownCA)
        #expect(try cause(issued, trusting: [damaged, namesake]) == .unknownCA)
        #expect(try cause(issued, trusting: [expired]) == .expired)
        #expect(try cause(issued, trusting: [pem(ca.certificate.der + rejection, "TRUSTED CERTIFICATE")]) != nil)
    }

    @Test func onlyTheSlotChoosesTheProxy() async {
        await #expect(processExitsWith: .success) {
            let test = try ServerVerificationTests()
            let server = try test.server()
            let proxy = try ScriptedServer { _ in ScriptedServer.response(403) }
            let setting = "proxy = 'http://user:canary@\(proxy.address)'\n"

            // libcurl must not read these variables itself.
            setenv("https_proxy", "http://" + proxy.address, 1)
            unsetenv("no_proxy")
            unsetenv("NO_PROXY")
            try test.expect(nil, server, test.trusted + "proxy = 'none'")
            try test.expect(nil, server, test.trusted + setting + "no_proxy = ['127.0.0.0/8']")
            #expect(proxy.requests.isEmpty)

            setenv("no_proxy", "*", 1)
            let error = try #require(test.failure(of: test.transport(server, test.trusted + setting)))
            let header = try #require(proxy.requests.first?.header)
            #expect(header.hasPrefix("CONNECT \(server.address) ") && !header.contains("Bearer"))
            #expect(server.requests.count == 2 && !error.message.contains("canary"))
        }
    }

    /// Without a cause, the request must arrive. With one, nothing must.
    private func expect(
        _ cause: TLSFailure?, _ server: ScriptedServer, _ settings: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) throws {
        let before = server.requests.count
        let error = try failure(of: transport(server, settings))
        let arrived = server.requests.count - before
        #expect(error?.tlsFailure == cause, "\(error?.message ?? "")", sourceLocation: sourceLocation)
        let remedies: [TLSFailure?: String] = [
            .unknownCA: "ca_certs_file", .wrongName: "tls_server_name", .wrongPin: "pinned_public_keys",
            .wrongVersion: "min_tls_version", .expired: "clock", .notYetValid: "clock",
        ]
        if let remedy = remedies[cause] {
            #expect(error?.message.contains(remedy) == true, sourceLocation: sourceLocation)
        }
        #expect(arrived == (cause == nil ? 1 : 0), "\(error?.message ?? "")", sourceLocation: sourceLocation)
    }

    private func transport(_ server: ScriptedServer, _ settings: String) throws -> CurlTransport {
        try Connection(folder.load("api_endpoint = 'https://\(server.address)'\n" + settings).slots[0]).transport
    }

    private func failure(of transport: CurlTransport) -> TransportError? {
        let request = HTTPRequest(.get, "/", authorization: Secret("Bearer token"))
        do {
            _ = try ManualClock().run { () throws(TransportError) in try transport.perform(request, deadline: soon) }
            return nil
        } catch {
            return error
        }
    }

    private func server(from days: Int64 = -1, hasTLS13: Bool = true, needsClientCertificate: Bool = false) throws
        -> ScriptedServer
    {
        let certificate = try key.certificate(from: time(days: days), names: ["kms.test"], by: ca)
        return try ScriptedServer(
            tls: ServerTLS(key, certificate, hasTLS13: hasTLS13, needsClientCertificate: needsClientCertificate))
    }

    private func time(days: Int64) -> Timestamp { Timestamp(seconds: Timestamp.now.seconds + days * day) }

    private func pin(_ key: PrivateKey) throws -> String {
        "sha256//" + Data(try Digest.hash(key.subjectPublicKeyInfo(), .sha256, in: context)).base64EncodedString()
    }

    private func write(_ certificate: Certificate, to name: String) throws {
        try folder.write(String(decoding: certificate.pem(), as: UTF8.self), to: name)
    }
}
