// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import Testing

extension Transcript {
    static let openBaoSlot = "backend = 'openbao'\napi_endpoint = 'https://bao.test'\n"

    /// Logs in with a token. `$web` is the path of a key, `$key` describes it, and `$none` says that it is missing.
    func openBao(_ settings: String = "") throws -> any Backend {
        headers = "Authorization: Bearer canary-token; X-Vault-Request: true"
        names["web"] = "/v1/transit/keys/web"
        names["pem"] = quoted(try BackendKeys.get().ec.publicPEM)
        names["key"] = transitKey()
        names["none"] = #"404 {"errors":[]}"#
        names["denied"] = #"403 {"errors":["1 error occurred:\n\t* permission denied\n\n"]}"#
        let backend = try backend(Self.openBaoSlot + settings)
        try expect(#"GET /v1/auth/token/lookup-self -> 200 {"data":{}}"#) { try backend.logIn("canary-token") }
        return backend
    }
}

/// The response that describes a P-256 key.
func transitKey(versions: Int = 1, _ fields: String = #""exportable":false"#, chain: String = "") -> String {
    let all = (1...versions).map { #""\#($0)":{"public_key":$pem,"certificate_chain":\#(quoted(chain))}"# }
    let keys = all.joined(separator: ",")
    return #"200 {"data":{"type":"ecdsa-p256","latest_version":\#(versions),\#(fields),"keys":{\#(keys)}}}"#
}
