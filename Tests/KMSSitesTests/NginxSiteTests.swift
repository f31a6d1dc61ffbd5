// SPDX-License-Identifier: Apache-2.0
import KMSAdmin
import KMSChains
import KMSModel
import KMSNginx
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

/// What kmsctl concludes from the `server` blocks of a configuration.
struct NginxSiteTests {
    private let folder: ConfigurationFolder

    init() throws { folder = try ConfigurationFolder() }

    private func read(_ http: String) throws -> NginxConfiguration {
        try NginxConfiguration(
            path: folder.write("worker_processes 2; http { ssl_certificate a; \(http) }", to: "nginx.conf"))
    }

    @Test(arguments: [
        ("server { listen 443 ssl; server_name www.example.com; }", "127.0.0.1:443 for www.example.com"),
        ("server { listen 443 ssl; server_name a.test www.example.com; }", "127.0.0.1:443 for www.example.com"),
        ("server { listen 127.0.0.1:443; } server { listen 443 ssl; }", "127.0.0.254:443"),
        ("server { listen 443 ssl; } server { listen 443 default_server; }", "127.0.0.1:443"),
        ("server { listen 443 ssl; } server { listen 443; }", nil),
        ("server { listen 443 ssl; server_name a.test; } server { listen 443; server_name a.test; }", nil),
        ("server { listen 80; }", nil), ("server { listen 443 quic; }", nil),
    ])
    func theHandshakeSelectsTheLastBlock(http: String, target: String?) throws {
        let leaf = try PrivateKey.generateEC(.nistP256, in: TestContext.get()).certificate(from: ManualClock().time)
        let site = try #require(try read(http).sites.last)
        #expect(try site.probe(for: CertificateChain(leaf, candidates: []))?.text == target)
    }

    @Test(arguments: [
        ("ssl_ciphers HIGH;", ""), ("ssl_ciphers ECDHE+aECDSA;", "RSA"), ("ssl_ciphers ECDHE+aRSA;", ""),
        // A key in the KMS does no RSA key exchange.
        ("ssl_ciphers ECDHE+aECDSA:AES128-GCM-SHA256;", "RSA"),
        ("ssl_ciphers HIGH; ssl_conf_command CipherString ECDHE+aECDSA;", "RSA"),
        ("ssl_ciphers ECDHE+aECDSA; ssl_protocols TLSv1.3;", ""),
        ("ssl_ciphers ECDHE+aECDSA; ssl_protocols TLSv1.3; server { listen 443 ssl; ssl_protocols TLSv1.2; }", "RSA"),
        ("ssl_conf_command SignatureAlgorithms ECDSA+SHA256:RSA-PSS+SHA256;", "EC MLDSA"),
        ("ssl_conf_command SignatureAlgorithms ecdsa_secp384r1_sha384:mldsa65;", "RSA"),
    ])
    func theFamiliesToWhichAnECKeyCannotChange(http: String, unfit: String) throws {
        let leaf = try PrivateKey.generateEC(.nistP256, in: TestContext.get()).certificate(from: ManualClock().time)
        let uses = CertificateUses(try read(http + "server { listen 443 ssl; }"))
        let file = try #require(uses.sites.last?.certificates.first)
        let families = try uses.unfitFamilies(of: file, with: CertificateChain(leaf, candidates: []))
        #expect(families.map(\.rawValue).sorted().joined(separator: " ") == unfit)
    }

    @Test(arguments: [
        ("", false), ("ssl_session_tickets off;", true), ("ssl_conf_command Options -SessionTicket;", true),
        ("ssl_session_tickets off; ssl_session_cache builtin;", true),
        ("ssl_session_tickets off; ssl_session_cache shared:a:1m;", false),
    ])
    func sessionResumption(lines: String, isOff: Bool) throws {
        let nginx = try read(lines + " server { listen 443 ssl; }")
        #expect(SessionResumption.isOff(in: nginx.blocks[1], of: nginx) == isOff)
    }

    @Test func aKeyOnDiskIsNotTakenForOneInTheKMS() throws {
        try folder.write(PrivateKey.generateEC(.nistP256, in: TestContext.get()).pem().text, to: "key")
        let nginx = try read("")
        let values = ["key", "data:-----BEGIN PRIVATE KEY-----", "engine:pkcs11:a", "$name", "missing"]
        #expect(values.map { KeySource($0, in: nginx).isInKMS } == [false, false, true, nil, nil])
    }

    @Test func aMissingOrBrokenIncludeIsAnError() throws {
        try folder.write("server {", to: "broken")
        #expect(try read("include none/*.conf;").sites.isEmpty)
        #expect(
            #expect(throws: NginxConfiguration.Failure.self) { try read("include none;") }?.isMissingInclude == true)
        #expect(#expect(throws: NginxConfiguration.Failure.self) { try read("include broken;") }?.isSyntax == true)
    }
}

struct EngineKeyTests {
    @Test(arguments: [
        ("engine:pkcs11:label_a%20b=c", "a%20b=c"), ("engine:pkcs11:slot_1-label_www", "www"),
        ("engine:pkcs11:pkcs11:token=t;object=a%20b;pin-value=1", "a b"), ("store:pkcs11:object=www", "www"),
        ("store:kms:a%20b", "a%20b"), ("engine:pkcs11:id_01", nil),
    ])
    func theLabelIsTheProviders(argument: String, label: String?) throws {
        let key = try #require(EngineKey(argument))
        #expect(key.label == label && key.hasPIN == argument.contains("pin-") && !key.title.contains("pin-"))
    }
}
