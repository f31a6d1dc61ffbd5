// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import HTTPTypes
import KMSServer
import KMSStore
import KMSSupport
import OpenSSLCrypto
import Testing

@Suite("The x509-ca plugin")
struct CertificatePluginTests {
    @Test("it issues end-entity certificates only, within its CA's limits and its caller's permissions")
    func issuing() async throws {
        try await TestKMS.run { kms in
            let admin = try await kms.administrator()
            let app = try await kms.app("ca")
            let ca = try TestIssuer("CA", [.isAuthority])
            let values = [
                ("ca", "EC", try ca.key.der().withBytes { Array($0) }), ("cert", "CERTIFICATE", ca.certificate.der),
                ("no CA", "CERTIFICATE", try TestIssuer("leaf", [.isNoAuthority]).certificate.der),
            ]
            for (name, type, value) in values {
                let body = #"{"name":"\#(name)","obj_type":"\#(type)","value":"\#(base64(value))"}"#
                _ = try await kms.key(body, app, imported: true)
            }
            try await kms.signingKey("leaf", app)
            try await kms.signingKey("foreign", kms.app("other"))
            let stolen = try await kms.signingKey("stolen", app)
            try await kms.post("keys/\(stolen)/revoke", #"{"code":"KeyCompromise"}"#, app).expect(204)
            let draft = #"{"name":"p","source":{"plugin_name":"x509-ca"},"add_groups":["\#(app.group)"]}"#
            let id = try await kms.ask(.post, "/sys/v1/plugins", draft, as: admin).json(Plugin.self).pluginID
            func issue(
                _ subject: String = "leaf", key: String = "ca", certificate: String = "cert", days: Int = 1,
                as caller: String? = nil
            ) async throws -> TestKMS.Answer {
                let body = """
                    {"subject_dn":{"CN":"www"},"subject_key":"\(subject)","issuer_key":"\(key)",
                    "issuer_cert":"\(certificate)","cert_lifetime":\(days * 86_400)}
                    """
                return try await kms.ask(.post, "/sys/v1/plugins/\(id)", body, as: caller ?? app.authorization)
            }

            let context = kms.core.engine.context
            let pem = try await issue().json(String.self)
            let issued = try #require(Certificate.all(in: Array(pem.utf8), in: context).first)
            #expect(try issued.isIssued(by: ca.certificate, in: context) && !issued.isAuthority)
            #expect(try issued.validity(in: context).count == 86_401)
            try await issue(days: 31).expect(400, "outlive its CA")
            try await issue(key: "leaf").expect(400, "does not match")
            try await issue(certificate: "no CA").expect(400, "not a CA's")
            try await issue("stolen").expect(403, "Compromised")
            try await issue("foreign", as: admin).expect(403, "the plugin is not in the group")
            let verifier = #"{"mod_groups":{"\#(app.group)":["VERIFY"]}}"#
            try await kms.ask(.patch, "/sys/v1/apps/\(app.id)", verifier, as: admin).expect(200)
            try await issue().expect(403, "lacks the permission SIGN")
            try await kms.ask(.patch, "/sys/v1/plugins/\(id)", #"{"enabled":false}"#, as: admin).expect(200)
            try await issue(as: admin).expect(403, "the plugin is disabled")
            #expect(try await kms.records(#" with "ca""#) == 2)
        }
    }
}
