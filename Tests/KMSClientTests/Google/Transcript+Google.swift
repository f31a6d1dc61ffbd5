// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import Testing

extension Transcript {
    static let googleSlot = """
        backend = 'google'
        api_endpoint = 'https://kms.test'
        key_ring = 'projects/p/locations/l/keyRings/r'

        """

    /// Logs in with an access token. `$web` is the resource name of the versions of the key `web`.
    func google(_ settings: String = "") throws -> any Backend {
        headers = "Authorization: Bearer canary-token"
        names = [
            "ring": "projects/p/locations/l/keyRings/r", "web": "$ring/cryptoKeys/web/cryptoKeyVersions",
            "list": "GET /v1/$web?pageSize=100", "none": #"404 {"error":{"status":"NOT_FOUND"}}"#,
            "denied": #"403 {"error":{"status":"PERMISSION_DENIED"}}"#,
            "disabled":
                #"400 {"error":{"status":"FAILED_PRECONDITION","details":[{"violations":[{"type":"KEY_DISABLED"}]}]}}"#,
        ]
        let backend = try backend(Self.googleSlot + "metadata_server = false\n" + settings)
        try expect("GET /v1/$ring/cryptoKeys/kms-pkcs11-login-check/cryptoKeyVersions/1/publicKey -> $none") {
            try backend.logIn("canary-token")
        }
        return backend
    }
}

/// CRC32C, as a JSON string.
func checksum(_ bytes: some Sequence<UInt8>) -> String {
    let sum = bytes.reduce(UInt32.max) { sum, byte in
        (0..<8).reduce(sum ^ UInt32(byte)) { sum, _ in sum.isMultiple(of: 2) ? sum / 2 : (sum / 2) ^ 0x82F6_3B78 }
    }
    return "\"\(~sum)\""
}

/// The exchange that reads the public key of a version.
func googlePublicKey(_ version: Int, _ algorithm: String = "EC_SIGN_P256_SHA256") throws -> String {
    let keys = try BackendKeys.get()
    let pem = try (algorithm.hasPrefix("RSA") ? keys.rsa : keys.ec).publicPEM
    return """
        GET /v1/$web/\(version)/publicKey -> 200 {"name":"$web/\(version)","algorithm":"\(algorithm)",
            "pem":\(quoted(pem)),"pemCrc32c":\(checksum(pem.utf8))}

        """
}

func googleVersion(_ version: Int, _ state: String = "ENABLED", _ algorithm: String = "EC_SIGN_P256_SHA256") -> String {
    #"{"name":"$web/\#(version)","state":"\#(state)","algorithm":"\#(algorithm)"}"#
}

/// The exchange that lists versions in these states, numbered from 1.
func googleVersions(_ states: String...) -> String {
    let versions = zip(1..., states).map { googleVersion($0, $1) }.joined(separator: ",")
    return #"$list -> 200 {"cryptoKeyVersions":[\#(versions)]}"# + "\n"
}
