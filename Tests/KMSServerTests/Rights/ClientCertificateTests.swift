// SPDX-License-Identifier: Apache-2.0
import HTTPTypes
import KMSServer
import KMSStore
import OpenSSLCrypto
import Testing

@Suite("Apps that log in with a certificate")
struct ClientCertificateTests {
    /// The ID of the app that the certificate logs in, or the status of the refusal.
    private static func login(_ kms: TestKMS, _ client: TestIssuer) async throws -> String {
        do {
            let context = TestKMS.context(from: kms.clientAddress)
            return try await kms.core.authenticator.login(certificate: client.certificate.der, context).app.id
        } catch let error as KMSError {
            return "\(error.status.code)"
        }
    }

    private static func change(_ kms: TestKMS, _ app: TestKMS.TestApp, _ fields: String) async throws {
        try await kms.ask(.patch, "/sys/v1/apps/\(app.id)", "{\(fields)}", as: kms.administrator()).expect(200)
    }

    @Test("a pinned certificate replaces the API key, and works while it is valid and the app is allowed")
    func pinned() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let expired = try TestIssuer("web", [], days: (-9)...(-1))
            let client = try TestIssuer("web", [])
            try await Self.change(kms, app, #""credential":{"certificate":"\#(base64(expired.certificate.der))"}"#)
            #expect(try await Self.login(kms, expired) == "401")
            #expect(try await Self.login(kms, client) == "401")
            try await Self.change(kms, app, #""credential":{"certificate":"\#(base64(client.certificate.der))"}"#)
            #expect(try await Self.login(kms, client) == app.id)
            try await kms.ask(.get, "/crypto/v1/keys", as: app.authorization).expect(401)
            try await kms.ask(.get, "/crypto/v1/keys", as: TestKMS.basic(app.id, "")).expect(401)
            try await Self.change(kms, app, #""ip_address_policy":{"whitelist":["192.0.2.1"]}"#)
            #expect(try await Self.login(kms.from("192.0.2.1"), client) == app.id)
            #expect(try await Self.login(kms.from("192.0.2.2"), client) == "403")
            try await Self.change(kms, app, #""enabled":false"#)
            #expect(try await Self.login(kms.from("192.0.2.1"), client) == "401")
        }
    }

    @Test("a trusted CA vouches only for its own valid client certificates with the app's name")
    func trustedAuthority() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let ca = try TestIssuer("CA", [.isAuthority])
            let names = CertificateExtension.alternativeNames([.dns("web.example"), .address([192, 0, 2, 1])])
            let client = try TestIssuer("web", [names], by: ca)
            let strangers = [
                try TestIssuer("mail", [.alternativeNames([.dns("mail.example"), .address([192, 0, 2, 2])])], by: ca),
                try TestIssuer("web", [names], by: TestIssuer("CA", [.isAuthority])),
                try TestIssuer("web", [names], by: ca, days: (-9)...(-1)),
                try TestIssuer("web", [names, .extendedKeyUsage([.serverAuthentication])], by: ca),
            ]
            for subject in [
                #"[["CN","web"]]"#, #"{"subject_general":{"dns_name":"web.example"}}"#,
                #"{"subject_general":{"ip_address":"192.0.2.1"}}"#,
            ] {
                let trusted = #"{"ca_certificate":"\#(base64(ca.certificate.der))","subject":\#(subject)}"#
                try await Self.change(kms, app, #""credential":{"trustedca":\#(trusted)}"#)
                #expect(try await Self.login(kms, client) == app.id)
                for stranger in strangers { #expect(try await Self.login(kms, stranger) == "401", "\(subject)") }
            }
        }
    }
}
