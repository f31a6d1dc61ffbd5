// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct GoogleKeyTests {
    private let kms: Transcript
    private let backend: any Backend

    init() throws {
        kms = try Transcript()
        backend = try kms.google()
    }

    // MARK: Searches

    @Test func aListingFollowsPagesAndSkipsSymmetricKeys() throws {
        try kms.expect(
            """
            GET /v1/$ring/cryptoKeys?pageSize=100 -> 200 {"nextPageToken":"a&b",
                "cryptoKeys":[{"name":"$ring/cryptoKeys/aes","purpose":"ENCRYPT_DECRYPT"}]}
            GET /v1/$ring/cryptoKeys?pageSize=100&pageToken=a%26b -> 200 {"cryptoKeys":[{"name":"$ring/cryptoKeys/web"}]}
            """, returns: ["web"]
        ) { try backend.names() }
    }

    @Test func theNewestEnabledVersionHasTheName() throws {
        let find = { try backend.objects(named: "web") }
        let pages = """
            $list -> 200 {"cryptoKeyVersions":[\(googleVersion(10)),\(googleVersion(11, "DISABLED"))],"nextPageToken":"n"}
            $list&pageToken=n -> 200 {"cryptoKeyVersions":[\(googleVersion(9))]}

            """
        try kms.expect(pages + googlePublicKey(9) + googlePublicKey(10), returns: ["web/9=web/9", "web/10=web"], find)
        kms.expect(googleVersions("DISABLED"), fails: .notFound, "is disabled", find)
        let foreign = googleVersions("ENABLED").replacing("$web", with: "$ring/cryptoKeys/other/cryptoKeyVersions")
        kms.expect(foreign, fails: .protocolViolation, "invalid version", find)
    }

    @Test func withoutThePermissionToListTheVersionsAreProbed() throws {
        let find = { try backend.objects(named: "web") }
        let missing = ([1] + Array(5...14)).map { "GET /v1/$web/\($0)/publicKey -> $none\n" }.joined()
        let disabled = "GET /v1/$web/4/publicKey -> $disabled\n"
        let script = try "$list -> $denied\n" + missing + disabled + googlePublicKey(2) + googlePublicKey(3)
        try kms.expect(script, returns: ["web/2=web/2", "web/3=web"], find)
        let switchedOff = #"$list -> 403 {"error":{"details":[{"reason":"SERVICE_DISABLED"}]}}"#
        kms.expect(switchedOff, fails: .forbidden, "Enable the API", find)
        kms.expect("$list -> $denied\nGET /v1/$web/1/publicKey -> 503", fails: .unavailable, "503", find)
    }

    @Test(arguments: ["web/01", "web/x", "a:b", "../r", "projects/p/locations/l/keyRings/other/cryptoKeys/web"])
    func anImpossibleNameIsNotSent(name: String) throws {
        try kms.expect("", returns: []) { try backend.objects(named: name) }
        #expect(backend.shortName(kms.expand("$web/2")) == "web/2")
    }

    @Test func aNamedVersionNeedsNoListingAndHasTheName() throws {
        let backend = try kms.backend(Transcript.googleSlot + "metadata_server = false\nkeys = ['web/2']")
        try kms.expect(googlePublicKey(2) + googlePublicKey(2), returns: ["web/2=web"]) {
            try backend.logIn("canary-token")
            return try backend.objects(named: "web/2")
        }
    }

    @Test func onlyTheNewestTwentyVersionsAreRead() throws {
        let versions = (1...21).map { googleVersion($0, "ENABLED", "HMAC_SHA256") }.joined(separator: ",")
        try kms.expect(#"$list -> 200 {"cryptoKeyVersions":[\#(versions)]}"#, returns: "web/2=web/2") {
            try backend.objects(named: "web").first
        }
    }

    // MARK: New keys

    private func creation(_ algorithm: String, _ purpose: String, _ level: String, query: String = "") -> String {
        """
        POST /v1/$ring/cryptoKeys?cryptoKeyId=web\(query) once {"purpose":"\(purpose)",
            "versionTemplate":{"algorithm":"\(algorithm)","protectionLevel":"\(level)"}} ->\u{20}
        """
    }

    private func readiness(_ version: Int) throws -> String {
        try """
        GET /v1/$web/\(version) -> 200 \(googleVersion(version, "PENDING_GENERATION"))
        GET /v1/$web/\(version) -> 200 \(googleVersion(version))
        \(googlePublicKey(version))
        """
    }

    @Test func aGeneratedKeyFollowsTheSettings() throws {
        let signs = "ASYMMETRIC_SIGN"
        let cases: [(String, KeySpecification, String, String)] = [
            ("", .ec(), "EC_SIGN_P256_SHA256", signs), ("", .ec(.nistP384), "EC_SIGN_P384_SHA384", signs),
            ("", .sized(.rsa, 2_048, [.sign, .decrypt]), "RSA_SIGN_PSS_2048_SHA256", signs),
            ("", .sized(.rsa, 3_072, [.decrypt]), "RSA_DECRYPT_OAEP_3072_SHA256", "ASYMMETRIC_DECRYPT"),
            ("", .sized(.rsa, 4_096).with(\.binding, .rawPKCS1), "RSA_SIGN_RAW_PKCS1_4096", signs),
            ("", .sized(.rsa, 4_096).with(\.algorithmNumber, 16), "RSA_SIGN_PKCS1_4096_SHA512", signs),
            ("", .sized(.hmac, 256), "HMAC_SHA256", "MAC"),
            ("rsa_padding = 'pkcs1'", .sized(.rsa, 2_048), "RSA_SIGN_PKCS1_2048_SHA256", signs),
            ("protection_level = 'hsm'", .ec(.secP256K1), "EC_SIGN_SECP256K1_SHA256", signs),
        ]
        for (settings, key, algorithm, purpose) in cases {
            let backend = try kms.google(settings)
            let request = creation(algorithm, purpose, settings.contains("hsm") ? "HSM" : "SOFTWARE")
            try kms.expect(request + "200 {\"name\":\"\"}\n" + readiness(1), returns: "web/1=web") {
                try backend.generated(key)
            }
        }
        let refused: [(KeySpecification, BackendError.Kind, String)] = [
            (.ec(.secP256K1), .unsupported, "only for HSM"), (.ec(.nistP521), .unsupported, "key type"),
            (.sized(.rsa, 2_048).with(\.publicExponent, 3), .unsupported, "65537"),
            (.ec().with(\.name, "a&b"), .invalid, "not a valid key name"),
            (.ec().with(\.attributes, ["id": [1]]), .invalid, "cannot store"),
        ]
        for (key, kind, words) in refused { kms.expect("", fails: kind, words) { try backend.generated(key) } }
    }

    @Test func anImportIsWrappedAndNeverAddsToAnExistingKey() throws {
        let keys = try BackendKeys.get()
        // The job's name has today's date.
        let job = """
            POST /v1/$ring/importJobs?importJobId=kms-pkcs11-software-*
                {"importMethod":"RSA_OAEP_3072_SHA256_AES_256","protectionLevel":"SOFTWARE"} -> 409 {"error":{}}
            GET /v1/$ring/importJobs/kms-pkcs11-software-*
                -> 200 {"name":"job","state":"ACTIVE","publicKey":{"pem":\(quoted(try keys.rsa.publicPEM))}}

            """
        let start =
            job
            + creation("EC_SIGN_P256_SHA256", "ASYMMETRIC_SIGN", "SOFTWARE", query: "&skipInitialVersionCreation=true")
        let delivery = """
            POST /v1/$web:import once {"algorithm":"EC_SIGN_P256_SHA256","importJob":"job","wrappedKey":"*"}
                -> 200 {"name":"$web/2"}

            """
        let taken = start + "409 {\"error\":{\"status\":\"ALREADY_EXISTS\"}}\n"
        let run = { try backend.imported(.ec(), keys.ec.der()) }
        try kms.expect(taken + googleVersions("IMPORT_FAILED") + delivery + readiness(2), returns: "web/2=web", run)
        #expect(try keys.unwrap(kms.field("wrappedKey", sentTo: ":import")) == keys.ec.pkcs8())
        kms.expect(taken + googleVersions("IMPORT_FAILED", "DESTROYED"), fails: .conflict, "ALREADY_EXISTS", run)
        let failed = #"GET /v1/$web/2 -> 200 {"name":"$web/2","state":"IMPORT_FAILED","importFailureReason":"bad key"}"#
        kms.expect(start + "200 {\"name\":\"\"}\n" + delivery + failed, fails: .invalid, "bad key", run)
        kms.expect(googleVersions("ENABLED"), fails: .conflict, "already exists") {
            try backend.admin.prepareImport(.ec(), deadline: soon)
        }
        try kms.expect(googleVersions("DESTROYED"), returns: true) {
            try backend.admin.isReserved(name: "web", deadline: soon)
        }
        try kms.expect("") { try backend.admin.testImport(.ec(), deadline: soon) }
    }

    // MARK: Changes

    @Test func aRotationAddsAVersionOfTheSameKey() throws {
        let rotate = { try backend.admin.rotate(wholeKey: "web", deadline: soon).summary }
        try kms.expect(
            #"POST /v1/$web once {} -> 200 {"name":"$web/2"}"# + "\n" + readiness(2), returns: "web/2=web", rotate)
        let foreign = #"POST /v1/$web once {} -> 200 {"name":"$ring/cryptoKeys/other/cryptoKeyVersions/2"}"#
        kms.expect(foreign, fails: .protocolViolation, "names no version", rotate)
    }

    @Test func aChangeAffectsOnlyTheSelectedVersions() throws {
        func patch(_ version: Int, _ state: String) -> String {
            #"PATCH /v1/$web/\#(version)?updateMask=state {"state":"\#(state)"} -> 200 {"name":""}"# + "\n"
        }
        func destroy(_ version: Int) -> String {
            #"POST /v1/$web/\#(version):destroy once {} -> 200 {"name":""}"# + "\n"
        }
        let admin = try backend.admin
        let mixed = googleVersions("ENABLED", "DESTROYED", "ENABLED")
        try kms.expect(mixed + patch(1, "DISABLED") + patch(3, "DISABLED")) {
            try admin.setEnabled(false, wholeKey: "web", deadline: soon)
        }
        try kms.expect(googleVersions("DISABLED", "DISABLED") + patch(2, "ENABLED")) {
            try admin.setEnabled(true, wholeKey: "web", deadline: soon)
        }
        try kms.expect(mixed + destroy(1)) { try admin.delete(wholeKey: "web/1", deadline: soon) }
        try kms.expect(mixed + destroy(1) + destroy(3)) { try admin.delete(wholeKey: "web", deadline: soon) }
        try kms.expect(destroy(3)) { try backend.delete(KeyID("web/3"), deadline: soon) }
        try kms.expect(mixed, returns: nil) { try admin.wholeKey(named: "web/2", deadline: soon) }
    }

    @Test func thePrintedRolesHaveLeastPrivileges() throws {
        let slot = try kms.slot(Transcript.googleSlot + "protection_level = 'hsm'")
        let signing = "--permissions cloudkms.cryptoKeys.list,V.list,V.useToSign,V.viewPublicKey"
        let managing = ",cloudkms.cryptoKeys.create,V.create,V.destroy,V.get,V.update,J.create,J.get,J.useToImport"
        let documents = slot.documents.mapValues {
            $0.replacing("cloudkms.cryptoKeyVersions", with: "V").replacing("cloudkms.importJobs", with: "J")
        }
        expectText(
            documents["web-server.sh"], has: signing + "\n",
            "keyrings add-iam-policy-binding r --location l --project p",
            "--role projects/p/roles/kmsPkcs11Signer")
        expectText(documents["administrator.sh"], has: signing + managing + "\n")
        expectText(documents["kms-pkcs11.conf"], has: #"protection_level = "hsm""#)
        expectText(
            slot.grant(of: [GrantedKey(name: "a", id: nil)]), has: "keys add-iam-policy-binding a --keyring r",
            "--role roles/cloudkms.signerVerifier")
    }
}
