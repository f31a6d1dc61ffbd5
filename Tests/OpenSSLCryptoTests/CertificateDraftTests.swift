import KMSModel
import OpenSSLCrypto
import TestSupport
import Testing

@Suite("New certificates")
struct CertificateDraftTests {
    let context: LibraryContext

    init() throws { context = try TestContext.get() }

    private func draft(for key: PrivateKey, _ extensions: [CertificateExtension]) throws -> CertificateDraft {
        CertificateDraft(
            serialNumber: [0x7F, 1], subject: [.commonName("grüße"), NameAttribute("2.5.4.10", "Example")],
            notBefore: 1_700_000_000, notAfter: 2_600_000_000,
            publicKey: try PublicKey(subjectPublicKeyInfo: key.subjectPublicKeyInfo(), in: context),
            extensions: extensions)
    }

    @Test("openssl reads what the draft says")
    func content() throws {
        let key = try PrivateKey.generateEC(.nistP384, in: context)
        let authority = try draft(for: key, [.isAuthority, .keyUsage([.keyCertSign]), .subjectKeyIdentifier])
            .signed(by: key, .sha384, issuer: nil, in: context)
        let identifier = try #require(try authority.subjectKeyIdentifier(in: context))
        #expect(identifier.count == 20)
        #expect(try authority.barToIssuing(in: context) == nil)

        let names: [AlternativeName] = [.dns("a.example"), .address([192, 0, 2, 1]), .uri("urn:x")]
        let leafKey = try PrivateKey.generateEC(.ed25519, in: context)
        let leaf = try draft(
            for: leafKey,
            [
                .isNoAuthority, .keyUsage([.digitalSignature, .decipherOnly]),
                .extendedKeyUsage([.serverAuthentication, "1.2.3.4"]), .alternativeNames(names, isCritical: true),
                .authorityKeyIdentifier(identifier),
            ]
        ).signed(by: key, .sha512, issuer: authority, in: context)
        #expect(try leaf.isIssued(by: authority, in: context))
        #expect(try leaf.barToIssuing(in: context) == .constraints)
        #expect(try leaf.alternativeNames(in: context) == names)
        #expect(NameAttribute.all(of: leaf.issuer) == [.commonName("grüße"), NameAttribute("2.5.4.10", "Example")])
        #expect(try leaf.validity(in: context) == 1_700_000_000...2_600_000_000)

        let openssl = try Program()
        try openssl.write(leaf.der, to: "leaf.der")
        let text = String(
            decoding: try openssl("x509", "-inform", "DER", "-in", "leaf.der", "-noout", "-text"), as: UTF8.self)
        for part in [
            "Version: 3 (0x2)", "Serial Number: 32513 (0x7f01)", "Signature Algorithm: ecdsa-with-SHA512",
            "X509v3 Basic Constraints: critical", "CA:FALSE", "X509v3 Key Usage: critical",
            "Digital Signature, Decipher Only", "TLS Web Server Authentication, 1.2.3.4",
            "X509v3 Subject Alternative Name: critical", "DNS:a.example, IP Address:192.0.2.1, URI:urn:x",
        ] {
            #expect(text.contains(part), "\(part)")
        }
    }

    @Test("a client's certificate is known by its issuer, its time and its purposes")
    func clients() throws {
        let key = try PrivateKey.generateEC(.nistP256, in: context)
        let authority = try draft(for: key, [.isAuthority]).signed(by: key, .sha256, issuer: nil, in: context)
        func isClient(_ extensions: [CertificateExtension], notAfter: Int64 = 2_500_000_000) throws -> Bool {
            var draft = try draft(for: key, [.isNoAuthority] + extensions)
            draft.subject = [.commonName("client.example")]
            draft.notAfter = notAfter
            return try draft.signed(by: key, .sha256, issuer: authority, in: context)
                .isOfClient(trusting: authority, in: context)
        }
        #expect(try isClient([]))
        #expect(try isClient([.extendedKeyUsage([.clientAuthentication])]))
        #expect(try isClient([.extendedKeyUsage([.anyPurpose])]))
        #expect(try !isClient([.extendedKeyUsage([.serverAuthentication])]))
        #expect(try !isClient([], notAfter: 1_700_000_001))
    }

    @Test(
        "only object identifiers are taken for some",
        arguments: [
            ("2.5.4.3", "2.5.4.3"), ("1.02.3", "1.2.3"), ("2.4294967295", "2.4294967295"), ("2.4294967296", nil),
            ("1.40", nil), ("3.1", nil), ("1", nil), ("1..2", nil), ("1.2.+3", nil), ("", nil),
        ])
    func identifiers(text: String, expected: String?) {
        #expect(OID(untrusted: text)?.description == expected)
    }
}
