// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSClient
import KMSSupport
import TestSupport
import Testing

@Suite("The settings of a slot, and which credential it gets")
struct ConfigurationSlotTests {
    private let folder: ConfigurationFolder

    init() throws { folder = try ConfigurationFolder() }

    /// Each row has a setting, its default in the manual, and another value.
    @Test func eachSettingHasItsDefaultAndTakesEffect() throws {
        let rows: [(String, String, String, (Configuration.Slot) -> Any)] = [
            ("verify_signatures = 'on'", "auto", "on", { $0.verifiedSignatures }),
            ("min_tls_version = '1.3'", "tls12", "tls13", { $0.tls.minimumVersion }),
            ("ca_certs_system = true", "false", "true", { $0.tls.addsSystemAuthorities }),
            ("session_keys = 'local'", "false", "true", { $0.hasLocalSessionKeys }),
            ("endpoint_choice = 'last_good'", "firstHealthy", "lastGood", { $0.endpointChoice }),
            ("failover_timeout_millis = 70", "2000", "70", { $0.failoverMilliseconds }),
            ("retry_timeout_millis = 70", "10000", "70", { $0.deadlineMilliseconds }),
            ("cache_ttl = 7", "60", "7", { $0.cacheSeconds }),
            ("keep_ready_interval = 7", "35", "7", { $0.keepReadySeconds }),
            ("max_signatures_per_second = 7", "0", "7", { $0.maxSignaturesPerSecond }),
            ("max_concurrent_requests_per_slot = 7", "0", "7", { $0.maximumConcurrentRequests }),
            ("batch_signatures = false", "true", "false", { $0.batchesSignatures }),
            ("list_all_key_types = true", "false", "true", { $0.listsAllKeyTypes }),
            ("serial_number = '7'", "", "7", { $0.pinnedSerialNumber ?? "" }),
        ]
        let plain = try folder.load("").slots[0]
        for (line, standard, changed, read) in rows {
            let values = [plain, try folder.load(line).slots[0]].map { "\(read($0))" }
            #expect(values == [standard, changed], "\(line)")
        }
    }

    @Test(arguments: [
        ("", ["a"], "names itself"), ("", ["x"], "no slot has this label"), ("", ["b", "c", "b"], "lead back to it"),
        ("", ["d"], "has no endpoint"), ("api_key = 'key'", ["b"], "both slots would get the top-level api_key"),
        ("", ["b", "c"], "no error"),
    ])
    func aFallbackMustBeAnotherKMSWithItsOwnCredential(top: String, fallbacks: [String], message: String) throws {
        var text = top
        for (index, label) in ["a", "b", "c"].enumerated() {
            text += "\n[[slot]]\nlabel = '\(label)'\napi_endpoint = '\(label).test'\n"
            if index < fallbacks.count { text += "fallback = '\(fallbacks[index])'" }
        }
        #expect(try folder.failure(text + "\n[[slot]]\nlabel = 'd'").contains(message))
    }

    @Test func aFallbackWithoutACredentialIsReported() throws {
        let text = "[[slot]]\nfallback = 'b'\n[[slot]]\nlabel = 'b'\napi_endpoint = 'b.test'\n"
        #expect(try folder.load(text).warnings.contains { $0.hasPrefix("the fallback \"b\" has no credential") })
        #expect(try folder.load(text + "api_key = 'key'").warnings.isEmpty)
    }

    @Test func aCredentialNeverReachesAnotherKindOfKMSOrALaterSlot() throws {
        let slots = "[[slot]]\n[[slot]]\nlabel = 'b'\n[[slot]]\nlabel = 'c'\nbackend = 'openbao'"
        let inherited = try folder.load("api_key = 'key'\napi_endpoint = 'a.test'\n" + slots).slots
        #expect(inherited.map { $0.apiKey?.text } == ["key", "key", nil] && inherited[2].endpoints.isEmpty)
        for variable in ["FORTANIX_API_KEY", "KMS_PKCS11_API_KEY"] {
            #expect(try folder.load(slots, [variable: "key"]).slots.map { $0.apiKey?.text } == ["key", nil, nil])
        }
    }

    @Test func onlyTheRequestedCredentialsAreRead() throws {
        let path = try folder.write("[[slot]]\napi_key = 'one'\n[[slot]]\nlabel = 'b'\napi_key = 'two'")
        let rows: [(Configuration.Secrets, [String?])] = [(.nothing, [nil, nil]), (.all(ofSlot: 1), [nil, "two"])]
        for (secrets, keys) in rows {
            let configuration = try Configuration.load(reading: secrets) { $0 == "KMS_PKCS11_CONF" ? path : nil }
            #expect(configuration.slots.map { $0.apiKey?.text } == keys)
        }
    }

    @Test(arguments: [
        ("api_endpoint = 'http://127.0.0.1'", [:], "http:// would send credentials unencrypted"),
        ("backend = 'openbao'\napi_endpoint = 'http://kms.test'", [:], "http:// would send requests unencrypted"),
        ("mount = 'transit'", [:], "applies only to backend \"openbao\""),
        ("a = [[[[[[[[[1]]]]]]]]]", [:], "nested more than 8 levels"),
        ("a.a.a.a.a.a.a.a.a = 1", [:], "more than 8 dotted parts"),
        ("serial_number = '12345678901234567'", [:], "1 to 16 ASCII characters"),
        ("object_dir = './none'", [:], "cannot read the directory"),
        ("", ["KMS_PKCS11_API_KEY": "a", "KMS_PKCS11_API_KEY_FILE": "/a"], "_FILE is also set"),
        ("", ["KMS_PKCS11_API_ENDPOINT": "a", "KMS_PKCS11_ENDPOINTS": "b"], "is also set"),
        ("", ["KMS_PKCS11_CACHE_TTL": "-1"], "it must be an integer from 0"),
    ])
    func aMistakeIsRefused(text: String, variables: [String: String], message: String) throws {
        #expect(try folder.failure(text, variables).contains(message))
    }

    @Test(arguments: [
        "api_key = 'file:@'", "api_key = 'file:/@'", "api_key = 'env:@'", "ca_certs_file = '@'", "ca_certs_dir = '@'",
        "certificates = '@'", "object_dir = '@'", "cert_file = '@'\nkey_file = '@'", "@ = 1",
    ])
    func aSecretInPlaceOfAPathIsNotPrinted(line: String) throws {
        let secret = "c2VjcmV0S2V5MTIzNDU2Nzg5MEFiQ2RFZkdo"
        let message = try folder.failure(line.replacingOccurrences(of: "@", with: secret))
        #expect(message.hasPrefix("kms-pkcs11.conf:") && !message.contains(secret.prefix(8)), "\(message)")
        let error = #expect(throws: ConfigurationError.self) {
            try Configuration.load { $0 == "KMS_PKCS11_CONF" ? secret : nil }
        }
        #expect(error?.description.hasPrefix("(hidden") == true)
    }
}
