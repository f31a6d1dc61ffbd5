// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct OpenBaoKeyTests {
    private let kms: Transcript
    private let backend: any Backend
    private let keys: BackendKeys

    init() throws {
        kms = try Transcript()
        backend = try kms.openBao()
        keys = try BackendKeys.get()
        kms.names["wrappingKey"] = """
            GET /v1/transit/wrapping_key -> 200 {"data":{"public_key":\(quoted(try keys.rsa.publicPEM))}}
            """
    }

    // MARK: Searches

    @Test func aListingFollowsPagesAndSkipsOnlyDeniedKeys() throws {
        kms.names["list"] = "GET /v1/transit/keys?list=true&limit"
        // Vault ignores the limit, and always names all keys.
        kms.names["all"] = #"200 {"data":{"keys":["a","b","web"]}}"#
        try kms.expect("$list=2&after= -> $all\n$list=2&after=b -> $all", returns: ["a", "b", "web"]) {
            try backend.names(pageSize: 2)
        }
        let listing = "$list=100&after= -> $all\nGET /v1/transit/keys/a -> $denied\nGET /v1/transit/keys/b -> $none\n"
        try kms.expect(listing + "GET $web -> $key", returns: ["web/1=web"]) { try backend.objects() }
        let outage = #"$list=100&after= -> 200 {"data":{"keys":["web"]}}"# + "\nGET $web -> 503"
        kms.expect(outage, fails: .unavailable, "503") { try backend.objects() }
        try kms.expect("$list=100&after= -> $none", returns: []) { try backend.objects() }
        kms.expect(#"$list=100&after= -> 404 {"errors":["no handler for route"]}"#, fails: .notFound, "no handler") {
            try backend.objects()
        }
        try kms.expect(#"$list=100&after= -> 200 {"data":{"keys":["a/../b"]}}"#, returns: []) { try backend.objects() }
        kms.expect("GET $web -> $denied", fails: .forbidden, "denied") { try backend.objects(named: "web") }
    }

    @Test func aVersionIsFoundByItsID() throws {
        let read = "GET $web -> " + transitKey(versions: 2)
        try kms.expect(read, returns: ["web/1=web/1"]) { try backend.objects(named: "web/1") }
        try kms.expect(read, returns: ["web/1=web/1", "web/2=web"]) {
            try backend.objects(matching: KeyQuery(storedID: Array("web/1".utf8)))
        }
        kms.expect(read, fails: .notFound, "no such version") { try backend.key(withID: "web/3") }
    }

    @Test func aDescriptionTellsTheStateAndWhetherTheKeyCanLeave() throws {
        func key(_ fields: String) throws -> KeyDescription {
            try kms.expect("GET $web -> " + transitKey(fields)) { try backend.key(withID: "web/1") }
        }
        let usual = try key(#""exportable":false"#)
        #expect(usual.isUsable && usual.isNeverExportable && usual.isLocal && usual.operations == [.sign, .verify])
        #expect(
            try usual.publicKey == keys.ec.subjectPublicKeyInfo() && usual.attributes == ["id": Array("web/1".utf8)])
        let exportable = try key(#""exportable":true"#)
        #expect(!exportable.isNeverExportable && exportable.operations.contains(.export))
        #expect(try !key(#""soft_deleted":true"#).isUsable && !key(#""imported_key":true"#).isLocal)
        #expect(try key(#""derived":true"#).unsupportedType == "derived ecdsa-p256")
    }

    @Test func aKeyIsReportedBeforeItFillsItsStorageEntry() throws {
        var chain = KeyDescription(id: KeyID("web/1/0"), name: "web", type: .certificate, operations: [])
        for (bytes, warned) in [(380_000, []), (400_000, ["web"])] {
            chain.value = filler(bytes)
            #expect(try backend.admin.sizeWarnings(for: [chain]).map(\.key) == warned)
        }
    }

    // MARK: New keys

    @Test func aGeneratedKeyIsExportableOnlyOnRequest() throws {
        let cases: [(KeySpecification, String)] = [
            (.ec(), #""ecdsa-p256""#), (.ec(.nistP384), #""ecdsa-p384""#), (.ec(.nistP521), #""ecdsa-p521""#),
            (.ec(.ed25519), #""ed25519""#), (.sized(.rsa, 2_048), #""rsa-2048""#),
            (.sized(.rsa, 3_072), #""rsa-3072""#),
            (.sized(.rsa, 4_096), #""rsa-4096""#), (.sized(.aes, 128), #""aes128-gcm96""#),
            (.sized(.aes, 256), #""aes256-gcm96""#), (.sized(.hmac, 384), #""hmac","key_size":48"#),
            (.sized(.mldsa, 15_616), #""mldsa-65""#),
            (.ec(.nistP256, [.sign, .export]), #""ecdsa-p256","exportable":true"#),
        ]
        for (key, fields) in cases {
            try kms.expect(
                "GET $web -> $none\nPOST $web {\"type\":\(fields)} -> 204\nGET $web -> $key", returns: "web/1=web"
            ) {
                try backend.generated(key)
            }
        }
    }

    @Test func aNewKeyNeedsAFreeNameAndASupportedType() {
        // Transit would respond as if it had created the key.
        kms.expect("GET $web -> $key", fails: .conflict, "already exists") { try backend.generated(.ec()) }
        kms.expect("GET $web -> $key", fails: .conflict, "already exists") {
            try backend.imported(.ec(), keys.ec.der())
        }
        kms.expect("GET $web -> $denied", fails: .forbidden, "denied") { try backend.generated(.ec()) }
        let cases: [(KeySpecification, String, BackendError.Kind, String)] = [
            (.ec().with(\.name, "web/rotate"), "", .conflict, "not a valid key name"),
            (.ec().with(\.isTransient, true), "", .unsupported, "session keys"),
            (.ec().with(\.attributes, ["id": [1]]), "", .invalid, "cannot store \"id\""),
            (.sized(.rsa, 1_024), "GET $web -> $none", .unsupported, "supports RSA with"),
            (.sized(.rsa, 2_048).with(\.publicExponent, 3), "GET $web -> $none", .unsupported, "65537"),
        ]
        for (key, script, kind, words) in cases {
            kms.expect(script, fails: kind, words) { try backend.generated(key) }
        }
        kms.expect("", fails: .unsupported, "256 to 4096") { try backend.admin.check(.sized(.hmac, 128)) }
        kms.expect("", fails: .invalid, "not a valid key name") { try backend.admin.check(.ec().with(\.name, "a b")) }
    }

    @Test(arguments: [false, true]) func anImportedKeyTravelsWrapped(isExportable: Bool) throws {
        let key = KeySpecification.ec(.nistP256, isExportable ? [.sign, .export] : [.sign])
        try kms.expect(
            """
            GET $web -> $none
            $wrappingKey
            POST $web/import {"type":"ecdsa-p256","hash_function":"SHA256","ciphertext":"*","allow_rotation":true
                \(isExportable ? #","exportable":true"# : "")} -> 204
            GET $web -> $key
            """, returns: "web/1=web"
        ) { try backend.imported(key, keys.ec.der()) }
        #expect(try keys.unwrap(kms.field("ciphertext", sentTo: "/import")) == keys.ec.pkcs8())
    }

    @Test func aPublicKeyIsImportedAsItIs() throws {
        try kms.expect(
            """
            GET $web -> $none
            $wrappingKey
            POST $web/import {"type":"ecdsa-p256","hash_function":"SHA256","public_key":$pem} -> 204
            GET $web -> $key
            """
        ) { try backend.imported(.ec(), Secret(keys.ec.subjectPublicKeyInfo())) }
    }

    @Test func anImportedCertificateJoinsTheNewestVersion() throws {
        let certificate = try keys.ec.certificate(from: .now)
        let pem = try String(decoding: certificate.pem(), as: UTF8.self)
        try kms.expect(
            """
            GET $web -> \(transitKey(versions: 2))
            POST $web/set-certificate {"certificate_chain":\(quoted(pem)),"version":2} -> 204
            GET $web -> \(transitKey(versions: 2, chain: pem))
            """, returns: "web/2/0=web"
        ) {
            try backend.imported(
                KeySpecification(name: "web", type: .certificate, operations: []), Secret(certificate.der))
        }
    }

    @Test func aFurtherVersionTravelsWrapped() throws {
        let importer = try #require(backend as? any VersionImport)
        try kms.expect(
            """
            $wrappingKey
            POST $web/import_version {"hash_function":"SHA256","ciphertext":"*"} -> 204
            GET $web -> \(transitKey(versions: 2))
            """, returns: "web/2=web"
        ) { try importer.importVersion(.ec(), value: keys.ec.der(), deadline: soon).summary }
        #expect(try keys.unwrap(kms.field("ciphertext", sentTo: "/import_version")) == keys.ec.pkcs8())
    }

    @Test func theCheckBeforeAnImportNeedsThePermission() throws {
        let start = "GET $web -> $none\n" + #"POST /v1/sys/capabilities-self {"paths":["transit/keys/web/import"]} -> "#
        let check = { try backend.admin.prepareImport(.ec(), deadline: soon) }
        try kms.expect(start + #"200 {"data":{"capabilities":["update"]}}"# + "\n$wrappingKey", check)
        kms.expect(start + #"200 {"data":{"capabilities":["read"]}}"#, fails: .forbidden, "lacks the capability", check)
    }

    // MARK: Changes

    @Test func aRotationIsNotRetriedAndRetirementKeepsLaterVersions() throws {
        try kms.expect("POST $web/rotate once {} -> " + transitKey(versions: 2), returns: "web/2=web") {
            try backend.admin.rotate(wholeKey: "web", deadline: soon).summary
        }
        try kms.expect("GET $web -> $key\n" + #"POST $web/config {"min_encryption_version":3} -> 204"#) {
            try backend.admin.retire(through: KeyID("web/2"), deadline: soon)
        }
        // A lower value would let a revoked version sign again.
        try kms.expect("GET $web -> " + transitKey(versions: 3, #""min_encryption_version":3"#)) {
            try backend.admin.retire(through: KeyID("web/1"), deadline: soon)
        }
    }

    @Test func onlyOpenBaoDisablesKeys() throws {
        let read = "GET $web -> \(transitKey(#""soft_deleted":false"#))\n"
        for (isEnabled, request) in [(false, "DELETE $web/soft-delete"), (true, "POST $web/soft-delete-restore")] {
            try kms.expect(read + request + " -> 204") {
                try backend.admin.setEnabled(isEnabled, wholeKey: "web", deadline: soon)
            }
        }
        kms.expect("GET $web -> $key", fails: .unsupported, "Vault cannot disable") {
            try backend.admin.setEnabled(false, wholeKey: "web", deadline: soon)
        }
    }

    @Test func deletingAVersionOrCertificateNeverDeletesMore() throws {
        kms.expect("GET $web -> " + transitKey(versions: 2), fails: .unsupported, "all its 2 versions") {
            try backend.delete(KeyID("web/1"), deadline: soon)
        }
        kms.expect("GET $web -> $key", fails: .unsupported, "a certificate") {
            try backend.delete(KeyID("web/1/0"), deadline: soon)
        }
        kms.expect("", fails: .unsupported, "one version") {
            try backend.admin.wholeKey(named: "web/1", deadline: soon) as Any
        }
        kms.expect("GET $web -> $key", fails: .forbidden, "lacks deletion_allowed") {
            try backend.delete(KeyID("web/1"), deadline: soon)
        }
    }

    @Test func aChainIsStoredWithItsVersionAndItsNotesStayHidden() throws {
        let ca = try TestCA("CA")
        let chain = [try keys.ec.certificate(from: .now, by: ca).der, ca.certificate.der]
        try kms.expect(#"POST $web/set-certificate {"certificate_chain":"*","version":1} -> 204"#) {
            try backend.admin.setCertificates(chain, notes: "acme", of: KeyID("web/1"), deadline: soon)
        }
        let stored = transitKey(chain: try kms.field("certificate_chain", sentTo: "/set-certificate"))
        let found = try kms.expect("GET $web -> " + stored) { try backend.keys(named: "web", deadline: soon) }
        #expect(found.map(\.summary) == ["web/1=web", "web/1/0=web", "web/1/1=web issuer 1"])
        #expect(found.compactMap(\.value) == chain && found.map(\.chainNotes) == [nil, "acme", nil])
        #expect(found.map { $0.attributes["id"] != nil } == [true, true, false])
    }

    @Test func anExportIsOfTheRequestedVersion() throws {
        let start = "GET $web -> $key\nGET /v1/transit/export/signing-key/web/1 -> 200 "
        let pem = quoted(try keys.ec.pem().text)
        let export = { try PrivateKey(der: backend.export(KeyID("web/1"), deadline: soon), in: keys.context).pkcs8() }
        try kms.expect(start + #"{"data":{"keys":{"1":\#(pem)}}}"#, returns: keys.ec.pkcs8(), export)
        kms.expect(start + #"{"data":{"keys":{"2":\#(pem)}}}"#, fails: .protocolViolation, "no such version", export)
    }

    // MARK: Standby nodes

    @Test func requestsAfterAWriteCarryItsIndexForTenSeconds() throws {
        let start = "[Authorization: Bearer canary-token; X-Vault-Inconsistent: "
        let end = "; X-Vault-Index: i7; X-Vault-Request: true]"
        try kms.expect(
            """
            GET $web -> $key
            POST $web/config {"min_encryption_version":2} -> 204 [i7]
            GET /v1/auth/token/lookup-self \(start)await-state\(end) -> 429
            GET /v1/auth/token/lookup-self \(start)await-state\(end) -> 200
            GET $web \(start)forward-active-node\(end) -> $key
            GET $web -> $key
            """
        ) {
            try backend.admin.retire(through: KeyID("web/1"), deadline: soon)
            _ = try backend.objects(named: "web")
            kms.clock.advance(seconds: 11)
            _ = try backend.objects(named: "web")
        }
    }

    @Test func vaultGetsOnlyItsIndex() throws {
        try kms.expect(
            """
            GET $web -> $key
            POST $web/config {"min_encryption_version":2} -> 204 [djE6]
            GET /v1/auth/token/lookup-self [Authorization: Bearer canary-token; X-Vault-Index: djE6; X-Vault-Request: true]
                -> 200
            """
        ) { try backend.admin.retire(through: KeyID("web/1"), deadline: soon) }
    }

    @Test func aNodeWithoutIndexesGetsTimeToSeeANewKey() throws {
        try kms.expect(
            """
            GET $web -> $none
            POST $web {"type":"ed25519"} -> 204
            GET $web -> $none
            GET $web -> $key
            POST /v1/transit/sign/web {"input":"*","key_version":1} -> 400 {"errors":["signing key not found"]}
            POST /v1/transit/sign/web {"input":"*","key_version":1} -> 200 {"data":{"signature":"vault:v1:AQID"}}
            """
        ) {
            _ = try backend.generated(.ec(.ed25519))
            _ = try backend.signature(.eddsa, by: "web/1")
        }
    }
}
