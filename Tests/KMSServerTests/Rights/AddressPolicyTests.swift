// SPDX-License-Identifier: Apache-2.0
import HTTPTypes
import Testing

@Suite("Apps that are bound to addresses")
struct AddressPolicyTests {
    @Test("the API key and its sessions work only from listed addresses, and each other attempt is a failed login")
    func denied() async throws {
        try await TestKMS.run { kms in
            let app = try await kms.app("web")
            let policy = #"{"ip_address_policy":{"whitelist":["192.0.2.0/25"]}}"#
            try await kms.ask(.patch, "/sys/v1/apps/\(app.id)", policy, as: kms.administrator()).expect(200)
            let listed = try kms.from("192.0.2.127")
            let session = try await listed.session(of: app).authorization
            let requests: [(HTTPRequest.Method, String, String, Int)] = [
                (.post, "/sys/v1/session/auth", app.authorization, 200), (.get, "/crypto/v1/keys", session, 200),
                (.get, "/crypto/v1/keys", app.authorization, 200), (.post, "/sys/v1/session/refresh", session, 204),
                (.get, "/sys/v1/accounts/\(try await kms.account())", session, 200),
                (.post, "/sys/v1/session/reauth", session, 200),
            ]
            for (method, path, authorization, success) in requests {
                try await kms.from("192.0.2.128").ask(method, path, as: authorization).expect(403, "192.0.2.128")
                try await listed.ask(method, path, as: authorization).expect(success)
            }
            #expect(try await kms.records("Login failed") == requests.count)
        }
    }
}
