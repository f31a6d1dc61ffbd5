// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSClient
import KMSSupport
import KMSTransport
import TestSupport
import Testing

/// The settings, variables and credential files of a slot for OpenBao or Vault.
struct OpenBaoConfigurationTests {
    private let backend = "backend = 'openbao'\n"

    @Test(arguments: ["BAO_", "VAULT_"]) func variablesApplyWhereTheFileIsSilent(prefix: String) throws {
        let folder = try ConfigurationFolder()
        let certificate = try folder.write(TestIdentity.certificate, to: "ca.pem")
        let expected = Array(TestIdentity.certificate.utf8)
        let variables = [
            prefix + "NAMESPACE": "/team/", prefix + "CACERT": certificate, prefix + "CLIENT_CERT": certificate,
            prefix + "CLIENT_KEY": try folder.write(TestIdentity.privateKey, to: "client.key"),
            prefix + "TLS_SERVER_NAME": "bao.test",
        ]
        let slot = try folder.load(backend, variables).slots[0]
        #expect(slot[OpenBaoSettings.self].namespace == "team" && slot.tls.serverName == "bao.test")
        #expect(slot.tls.authorities == expected && slot.tls.clientCertificate == expected)
        for (name, value) in [("CAPATH", folder.path), ("CACERT_BYTES", TestIdentity.certificate)] {
            #expect(try folder.load(backend, [prefix + name: value]).slots[0].tls.authorities == expected)
        }
        let own = try folder.load(backend + "namespace = 'root'\nca_certs_system = true", variables).slots[0]
        #expect(own[OpenBaoSettings.self].namespace == nil && own.tls.authorities == nil)
        let other = try folder.load("", variables).slots[0]
        #expect(other.tls.authorities == nil && other.tls.clientCertificate == nil && other.tls.serverName == nil)
    }

    @Test func baoTakesPrecedenceOverVault() throws {
        let slot = try ConfigurationFolder().load(backend, ["VAULT_NAMESPACE": "b", "BAO_NAMESPACE": "a"]).slots[0]
        #expect(slot[OpenBaoSettings.self].namespace == "a")
    }

    @Test func onlyThisBackendUsesPlainLoopback() throws {
        let folder = try ConfigurationFolder()
        let line = "api_endpoint = 'http://127.0.0.1:8100'\n"
        #expect(try folder.load(backend + line).slots[0].endpoints == ["http://127.0.0.1:8100"])
        for other in ["", "backend = 'aws'\nregion = 'eu-west-1'\n"] {
            #expect(try folder.failure(other + line, ["AWS_EC2_METADATA_DISABLED": "true"]).contains("use https://"))
        }
        for host in ["192.0.2.1", "127.0.0.1.example.com", "127.0.0.08", "127.-0.0.1"] {
            #expect(try folder.failure(backend, ["VAULT_ADDR": "http://" + host]).contains("use https://"))
        }
        let pin = "pinned_public_keys = ['\(String(repeating: "A", count: 43))=']"
        #expect(try folder.failure(backend + line + pin).contains("no certificate to pin"))
    }

    @Test func aJWTFileNeedsNoPIN() throws {
        let folder = try ConfigurationFolder()
        let path = try folder.write("a.b.c\r\n", to: "jwt")
        let text = backend + "auth = 'jwt'\njwt_file = 'jwt'\n"
        let slot = try folder.load(text, ["VAULT_TOKEN": "of-the-shell"]).slots[0]
        #expect(slot.credential?.isEmpty == true && slot[OpenBaoSettings.self].jwtFile?.path == path)
        #expect(try folder.load(text + "api_key = 'd.e.f'").slots[0].credential?.text == "d.e.f")
        #expect(try folder.load(backend + "auth = 'jwt'").slots[0].credential == nil)
        try folder.write("role:canary", to: "jwt")
        let message = try folder.failure(text)
        #expect(message.contains("does not contain a JWT") && !message.contains("canary"))
        #expect(try folder.failure(backend + "auth = 'jwt'\njwt_file = 'none'").contains("cannot read JWT file"))
        #expect(try folder.failure(backend + "auth = 'kubernetes'").contains("set auth_role"))
    }

    @Test(arguments: [
        ("user:a=b\n", "user:a=b"), ("user:a\"b'c\r\n", "user:a\"b'c"),
        ("a@example.com:x=\"y\"", "a@example.com:x=\"y\""),
        ("# See https://example.com\napi_key = 'user:a=b'", "user:a=b"), ("api_key='user:a=b'", "user:a=b"),
        ("api_key: \"secret\"", ""), ("api_key = user:secret", ""), ("user: a\npassword = \"b\"", ""),
    ])
    func aPasswordMayLookLikeTOML(content: String, expected: String) throws {
        let folder = try ConfigurationFolder()
        let path = try folder.write(content, to: "credential")
        let found = try? CredentialSource.resolve("file:" + path, for: []) { _ in nil }
        #expect((found?.text ?? "") == expected)
        withExtendedLifetime(folder) {}
    }
}
