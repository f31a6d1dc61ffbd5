// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct AWSKeyLifeTests {
    private let kms: Transcript
    private let backend: any Backend
    private let naming = """
        POST CreateAlias once {"AliasName":"alias/web","TargetKeyId":"k"} -> 200
        $alias -> $key
        $public
        """

    init() throws {
        kms = try Transcript()
        backend = try kms.awsKMS()
    }

    private func creation(
        _ spec: String, _ usage: String = "SIGN_VERIFY", origin: String = "AWS_KMS", tags: String = ""
    ) -> String {
        #"POST CreateKey once {"KeySpec":"\#(spec)","KeyUsage":"\#(usage)","Origin":"\#(origin)","Tags":[\#(tags)]} -> $key"#
            + "\n"
    }

    @Test func aGeneratedKeyHasItsTypeUsageAndGroup() throws {
        let tags = #"{"TagKey":"pkcs11-id","TagValue":"=01"},{"TagKey":"kms-pkcs11-group","TagValue":"g"}"#
        let cases: [(String, KeySpecification, String)] = [
            ("", .ec(.nistP384), creation("ECC_NIST_P384")), ("", .ec(.ed25519), creation("ECC_NIST_EDWARDS25519")),
            ("", .ec(.nistP256, [.agreeKey]), creation("ECC_NIST_P256", "KEY_AGREEMENT")),
            ("", .sized(.rsa, 3_072, [.sign, .decrypt]), creation("RSA_3072")),
            ("", .sized(.rsa, 4_096, [.decrypt]), creation("RSA_4096", "ENCRYPT_DECRYPT")),
            ("", .sized(.hmac, 256), creation("HMAC_256", "GENERATE_VERIFY_MAC")),
            ("key_group = 'g'", .ec().with(\.attributes, ["id": [1]]), creation("ECC_NIST_P256", tags: tags)),
        ]
        for (settings, key, request) in cases {
            let backend = try kms.awsKMS(settings)
            try kms.expect("$alias -> $none\n" + request + naming, returns: "k=web") { try backend.generated(key) }
        }
        let refused: [(KeySpecification, String)] = [
            (.sized(.rsa, 1_024), "supports RSA"), (.sized(.rsa, 2_048).with(\.publicExponent, 3), "65537"),
            (.ec().with(\.isTransient, true), "session keys"),
        ]
        for (key, words) in refused { kms.expect("", fails: .unsupported, words) { try backend.generated(key) } }
    }

    @Test func anAliasIsTakenOnlyFromAKeyThatIsBeingDeleted() throws {
        for state in ["Enabled", "Disabled"] {
            let taken = "$alias -> " + awsKey(state: state)
            kms.expect(taken, fails: .conflict, "another key has the alias") { try backend.generated(.ec()) }
            kms.expect(taken, fails: .conflict, "another key has the alias") {
                try backend.admin.prepareImport(.ec(), deadline: soon)
            }
        }
        let freeing = """
            $alias -> \(awsKey(state: "PendingDeletion"))
            POST DeleteAlias once {"AliasName":"alias/web"} -> 200

            """
        try kms.expect(freeing + creation("ECC_NIST_P256") + naming) { try backend.generated(.ec()) }
    }

    @Test func anImportIsWrappedAndNeverExpiresAndAFailedOneIsDeleted() throws {
        let keys = try BackendKeys.get()
        let start = """
            $alias -> $none
            \(creation("ECC_NIST_P256", origin: "EXTERNAL"))
            POST GetParametersForImport {$k,"WrappingAlgorithm":"RSA_AES_KEY_WRAP_SHA_256","WrappingKeySpec":"RSA_4096"}
                -> 200 {"ImportToken":"AQID","PublicKey":"\(base64(try keys.rsa.subjectPublicKeyInfo()))"}
            POST ImportKeyMaterial once {$k,"ImportToken":"AQID","EncryptedKeyMaterial":"*",
                "ExpirationModel":"KEY_MATERIAL_DOES_NOT_EXPIRE"} ->\u{20}
            """
        let run = { try backend.imported(.ec(), keys.ec.der()) }
        let failure = """
            400 {"__type":"IncorrectKeyMaterialException"}
            POST ScheduleKeyDeletion once {$k,"PendingWindowInDays":30} -> 200
            """
        kms.expect(start + failure, fails: .invalid, "IncorrectKeyMaterial", run)
        try kms.expect(start + "200\n" + naming, returns: "k=web", run)
        #expect(try keys.unwrap(kms.field("EncryptedKeyMaterial", sentTo: "ImportKeyMaterial")) == keys.ec.pkcs8())
    }

    @Test func anHMACKeyIsImportedUnderOAEP() throws {
        let keys = try BackendKeys.get()
        try kms.expect(
            """
            $alias -> $none
            \(creation("HMAC_256", "GENERATE_VERIFY_MAC", origin: "EXTERNAL"))
            POST GetParametersForImport {$k,"WrappingAlgorithm":"RSAES_OAEP_SHA_256","WrappingKeySpec":"RSA_4096"}
                -> 200 {"ImportToken":"AQID","PublicKey":"\(base64(try keys.rsa.subjectPublicKeyInfo()))"}
            POST ImportKeyMaterial once {$k,"ImportToken":"AQID","EncryptedKeyMaterial":"*","ExpirationModel":"*"} -> 200
            \(naming)
            """
        ) { try backend.imported(.sized(.hmac, 256), Secret(filler(32))) }
        let wrapped = try Base64URL.decode(kms.field("EncryptedKeyMaterial", sentTo: "ImportKeyMaterial").utf8)
        #expect(try keys.rsa.decrypt(wrapped ?? [], padding: .oaep(hash: .sha256, mgf: .sha256)) == Secret(filler(32)))
    }

    @Test func whatAWSCannotStoreCreatesNoKey() throws {
        let publicKey = Secret(try BackendKeys.get().ec.subjectPublicKeyInfo())
        kms.expect("", fails: .unsupported, "without its private key") { try backend.imported(.ec(), publicKey) }
        kms.expect("", fails: .unsupported, "does not import") {
            try backend.imported(.sized(.mldsa, 15_616), publicKey)
        }
        kms.expect("", fails: .invalid, "at most 256") {
            try backend.generated(.ec().with(\.attributes, ["id": filler(86)]))
        }
    }

    @Test func aKeyThatIsBeingDeletedIsNotSelectedAgain() throws {
        for (state, id) in [("Disabled", "k"), ("PendingDeletion", nil)] {
            try kms.expect("$alias -> " + awsKey(state: state), returns: id) {
                try backend.admin.wholeKey(named: "web", deadline: soon)
            }
        }
    }

    @Test func aDescriptionTellsOriginAndExpiry() throws {
        let read = "$alias -> \(awsKey(rest: #""Origin":"EXTERNAL","ValidTo":1.7e9"#))\n$public"
        let key = try #require(try kms.expect(read) { try backend.keys(named: "web", deadline: soon) }.first)
        #expect(!key.isLocal && key.endSeconds == 1_700_000_000 && key.operations == [.sign, .verify])
        kms.expect(#"$alias -> 500 {"__type":"KMSInternalException"}"#, fails: .unavailable, "KMSInternal") {
            try backend.objects(named: "web")
        }
    }

    @Test func aListingFailsInAnOutageButSkipsADeniedKey() throws {
        let start = """
            POST ListAliases {"Limit":100} -> 200 {"Aliases":[],"Truncated":true,"NextMarker":"n"}
            POST ListAliases {"Limit":100,"Marker":"n"} -> 200 {"Aliases":[]}
            POST ListKeys {"Limit":100} -> 200 {"Keys":[{$k}]}
            POST DescribeKey {$k} ->\u{20}
            """
        try kms.expect(start + #"400 {"__type":"AccessDeniedException"}"#, returns: []) { try backend.objects() }
        kms.expect(start + "503", fails: .unavailable, "503") { try backend.objects() }
    }

    @Test func anAmbiguousLabelSelectsNoKey() throws {
        let backend = try signedIn(
            to: aws { _, fields in
                let id = fields["KeyId"]?.text ?? ""
                return answer(
                    200,
                    """
                    {"Aliases":[],"Keys":[{"KeyId":"a"},{"KeyId":"b"}],"PublicKey":"AQI=",
                    "KeyMetadata":{"KeyId":"\(id)","KeySpec":"RSA_2048","KeyState":"Enabled"},
                    "Tags":[{"TagKey":"pkcs11-label","TagValue":"a.b"}]}
                    """)
            })
        kms.expect("", fails: .conflict, "2 keys have the label") {
            try backend.wholeKey(named: "a.b", deadline: soon) as Any
        }
    }

    @Test func disablingAndDeletingNameTheKeyAndTheWaitingPeriod() throws {
        let admin = try kms.awsKMS("deletion_days = 7").admin
        try kms.expect("POST DisableKey {$k} -> 200") { try admin.setEnabled(false, wholeKey: "k", deadline: soon) }
        try kms.expect("POST EnableKey {$k} -> 200") { try admin.setEnabled(true, wholeKey: "k", deadline: soon) }
        try kms.expect(#"POST ScheduleKeyDeletion once {$k,"PendingWindowInDays":7} -> 200"#) {
            try admin.delete(wholeKey: "k", deadline: soon)
        }
    }

    @Test func anUpdateWritesOnlyTheTagsThatDiffer() throws {
        var changes = KeyChanges()
        changes.attributes = ["id": [2]]
        try kms.expect(
            """
            POST DescribeKey {$k} -> $key
            $public
            POST ListResourceTags {$k}
                -> 200 {"Tags":[{"TagKey":"pkcs11-subject","TagValue":"s"},{"TagKey":"kms-pkcs11-group","TagValue":"g"}]}
            POST TagResource {$k,"Tags":[{"TagKey":"pkcs11-id","TagValue":"=02"}]} -> 200
            POST UntagResource {$k,"TagKeys":["pkcs11-subject"]} -> 200
            """
        ) { try backend.update(KeyID("k"), changes, deadline: soon) }
    }

    @Test func thePrintedPoliciesHaveLeastPrivileges() throws {
        let slot = try kms.slot(Transcript.awsSlot, ["AWS_EC2_METADATA_DISABLED": "true"])
        func allow(_ actions: String, on resources: String = "$keys", ifTag kind: String? = nil) -> String {
            let names = actions.split(separator: " ").map { "\"kms:\($0)\"" }.joined(separator: ",")
            let condition = kind.map { #","Condition":{"StringEquals":{"aws:\#($0)Tag/kms-pkcs11-group":"g"}}"# } ?? ""
            return #"{"Effect":"Allow","Action":[\#(names)],"Resource":[\#(resources)]\#(condition)}"#
        }
        kms.names["keys"] = #""arn:*:kms:eu-central-1:*:key/*""#
        let listing = allow("ListAliases ListKeys", on: #""*""#)
        let policies = [
            "web-server.json": [allow("DescribeKey GetPublicKey Sign ListResourceTags", ifTag: "Resource"), listing],
            "administrator.json": [
                allow("CreateKey TagResource", on: #""*""#, ifTag: "Request"),
                allow("DescribeKey GetPublicKey ListResourceTags"), allow("GetParametersForImport ImportKeyMaterial"),
                allow("CreateAlias DeleteAlias", on: #"$keys,"arn:*:kms:eu-central-1:*:alias/*""#),
                allow("Sign DisableKey EnableKey ScheduleKeyDeletion", ifTag: "Resource"), listing,
            ],
        ]
        for (name, statements) in policies {
            let expected = try JSON(kms.expand("[" + statements.joined(separator: ",") + "]"))
            #expect(try JSON(slot.documents[name] ?? "")["Statement"] == expected)
        }
        expectText(slot.documents["kms-pkcs11.conf"], has: #"key_group = "g""#)
        expectText(
            slot.grant(of: [GrantedKey(name: "web", id: "k@web")]),
            has: #"["kms:DescribeKey", "kms:GetPublicKey", "kms:Sign"], "Resource": ["arn:*:kms:eu-central-1:*:key/k"]"#
        )
    }
}
