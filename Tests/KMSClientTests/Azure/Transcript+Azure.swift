// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSSupport
import OpenSSLCrypto
import Testing

extension Transcript {
    static let azureSlot = "backend = 'azure'\napi_endpoint = 'https://vault.test'\n"

    /// Logs in with an access token. `$v1` and `$v2` are the IDs of two versions of the key `web`.
    func azure(_ settings: String = "") throws -> any Backend {
        let keys = try BackendKeys.get()
        headers = "Authorization: Bearer canary-token"
        names = [
            "api": "?api-version=7.4", "kid": "https://vault.test/keys",
            "v1": "web/" + String(repeating: "1", count: 32), "v2": "web/" + String(repeating: "2", count: 32),
            "ec": try keys.ec.webKey, "otherEC": try keys.otherEC.webKey, "key": azureKey("$v1"),
            "none": #"404 {"error":{"code":"KeyNotFound"}}"#, "denied": azureRefusal("ForbiddenByRbac"),
            "versions": """
            GET /keys/web/versions$api -> 200 {"value":[{"kid":"$kid/$v2","attributes":{"created":2}},
                {"kid":"$kid/$v1","attributes":{"created":1}}]}
            """,
        ]
        let backend = try backend(Self.azureSlot + "managed_identity = false\n" + settings)
        try expect("GET /keys/kms-pkcs11-login-check$api -> $none") { try backend.logIn("canary-token") }
        return backend
    }
}

/// The response that describes a version.
func azureKey(_ id: String, key: String = "$ec", attributes: String = "", rest: String = #""tags":{}"#) -> String {
    #"200 {"key":{"kid":"$kid/\#(id)","key_ops":["sign","verify"],\#(key)},"attributes":{\#(attributes)},\#(rest)}"#
}

func azureRefusal(_ code: String) -> String {
    #"403 {"error":{"code":"Forbidden","message":"no","innererror":{"code":"\#(code)"}}}"#
}

extension PrivateKey {
    /// The public fields of an EC key as a JSON Web Key.
    var webKey: String {
        get throws {
            let bits = kind.bits
            let width = (bits + 7) / 8
            let point = try subjectPublicKeyInfo().suffix(2 * width)
            let (x, y) = (Base64URL.text(Array(point.prefix(width))), Base64URL.text(Array(point.suffix(width))))
            return #""kty":"EC","crv":"P-\#(bits)","x":"\#(x)","y":"\#(y)""#
        }
    }
}
