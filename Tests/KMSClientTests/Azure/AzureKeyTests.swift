// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct AzureKeyTests {
    private let kms: Transcript
    private let backend: any Backend
    private let key: String

    init() throws {
        kms = try Transcript()
        backend = try kms.azure()
        key = kms.expand("$v1")
    }

    // MARK: Searches

    @Test func aListingFollowsLinksOnlyToTheVault() throws {
        func page(_ link: String) -> String { #"GET /keys$api -> 200 {"value":[],"nextLink":"\#(link)?skip=1"}"# }
        let last = #"GET /keys?skip=1 -> 200 {"value":[{"kid":"$kid/web"}],"nextLink":null}"#
        try kms.expect(page("https://VAULT.test:443/keys") + "\n" + last, returns: ["web"]) { try backend.names() }
        for link in ["https://other.test/keys", "https://vault.test:1/keys", "https://vault.test.other.test/keys"] {
            kms.expect(page(link), fails: .protocolViolation, "another host") { try backend.names() }
        }
    }

    @Test func theNewestVersionHasTheNameAndDisabledOnesAreLeftOut() throws {
        let newest = "GET /keys/web$api -> \(azureKey("$v2"))\n"
        let both = ["$v1=$v1", "$v2=web"].map(kms.expand)
        let disabled = #"200 {"value":[{"kid":"$kid/$v1","attributes":{"enabled":false}},{"kid":"$kid/$v2"}]}"#
        let find = { try backend.objects(named: "web") }
        try kms.expect(newest + "$versions\nGET /keys/$v1$api -> $key", returns: both, find)
        for response in ["$denied", disabled] {
            try kms.expect(newest + "GET /keys/web/versions$api -> " + response, returns: [both[1]], find)
        }
        try kms.expect("GET /keys/web$api -> $none", returns: [], find)
        kms.expect("GET /keys/web$api -> $denied", fails: .forbidden, "ForbiddenByRbac", find)
        kms.expect(newest + "GET /keys/web/versions$api -> 503", fails: .unavailable, "503", find)
    }

    @Test func aSearchByIDReadsOneVersionAndItsCertificate() throws {
        let find = { try backend.objects(matching: KeyQuery(storedID: Array(key.utf8))) }
        let start = "GET /keys/$v1$api -> \(azureKey("$v1", rest: #""managed":true"#))\nGET /certificates/$v1$api -> "
        try kms.expect(start + #"200 {"cer":"MAA="}"#, returns: ["\(key)=\(key)", "\(key)/0=\(key)"], find)
        try kms.expect(start + "$denied", returns: ["\(key)=\(key)"], find)
        kms.expect("GET /keys/$v1$api -> " + azureKey("$v2"), fails: .protocolViolation, "another key", find)
        kms.expect("GET /keys/$v1$api -> 503", fails: .unavailable, "503", find)
    }

    @Test(arguments: ["a_b", "web/1", "../secrets", "web?x", "https://other.test/keys/web"])
    func anImpossibleNameIsNotSent(name: String) throws {
        try kms.expect("", returns: []) { try backend.objects(named: name) }
        #expect(backend.shortName("https://vault.test/keys/web") == "web")
    }

    @Test func aDescriptionTellsTheStateAndWhetherTheKeyCanLeave() throws {
        func read(_ attributes: String, _ rest: String = #""tags":{}"#, then: String = "") throws -> KeyDescription {
            let response = azureKey("$v1", attributes: attributes, rest: rest)
            return try kms.expect("GET /keys/$v1$api -> \(response)\n" + then) { try backend.key(withID: key) }
        }
        let usual = try read("", #""tags":{"pkcs11-id":"%01","cost":"x"}"#)
        #expect(usual.isUsable && usual.isNeverExportable && usual.operations == [.sign, .verify])
        #expect(try usual.publicKey == BackendKeys.get().ec.subjectPublicKeyInfo() && usual.attributes == ["id": [1]])
        #expect(try !read(#""enabled":false"#).isUsable && read(#""nbf":99999999999"#).state == .preActive)
        #expect(try !read(#""exportable":true"#).isNeverExportable && !read("", #""managed":true"#).isNeverExportable)
        let expired = try read(#""exp":1"#, then: #"GET /keys/web/versions$api -> 200 {"value":[]}"#)
        #expect(expired.state == .deactivated && expired.endSeconds == 1)
    }

    @Test func aKeyOffersOnlyItsPermittedOperations() throws {
        let response = azureKey("$v1").replacing(#""sign","#, with: "")
        try kms.expect("GET /keys/$v1$api -> " + response, returns: []) { try backend.key(withID: key).operations }
    }

    @Test func aKeyIsFoundByTheTagOfAnOlderVersion() throws {
        try kms.expect(
            """
            GET /keys$api -> 200 {"value":[{"kid":"$kid/other"},{"kid":"$kid/web","tags":{"kms-pkcs11-older-ids":"true"}}]}
            GET /keys/web/versions$api -> 200 {"value":[{"kid":"$kid/$v1","tags":{"pkcs11-id":"%01"}}]}
            GET /keys/web$api -> $key
            GET /keys/web/versions$api -> $denied
            """, returns: [key + "=web"]
        ) { try backend.objects(matching: KeyQuery(storedID: [1])) }
    }

    // MARK: New keys

    @Test func aGeneratedKeyIsNeverExportable() throws {
        let signs = #""key_ops":["sign","verify"]"#
        let cases: [(String, KeySpecification, String)] = [
            ("", .ec(.nistP384, [.sign, .export]), #""kty":"EC","crv":"P-384",\#(signs)"#),
            (
                "", .ec(.secP256K1).with(\.attributes, ["id": [1]]),
                #""kty":"EC","crv":"P-256K",\#(signs),"tags":{"pkcs11-id":"%01"}"#
            ),
            ("", .sized(.rsa, 3_072), #""kty":"RSA","key_size":3072,\#(signs)"#),
            (
                "hsm_keys = true", .sized(.rsa, 2_048, [.decrypt]),
                #""kty":"RSA-HSM","key_size":2048,"key_ops":["encrypt","decrypt"]"#
            ),
            ("tls_server_name = 'a.managedhsm.azure.net'", .ec(), #""kty":"EC-HSM","crv":"P-256",\#(signs)"#),
        ]
        for (settings, wanted, fields) in cases {
            let backend = try kms.azure(settings)
            try kms.expect(
                "GET /keys/web$api -> $none\nPOST /keys/web/create$api once {\(fields)} -> $key", returns: key + "=web"
            ) {
                try backend.generated(wanted)
            }
        }
    }

    @Test func aKeyExpiresAfterTheConfiguredLifetime() throws {
        let backend = try kms.azure("key_lifetime_days = 2")
        let start = Timestamp.now.seconds
        try kms.expect(
            """
            GET /keys/web$api -> $none
            POST /keys/web/create$api once {"kty":"EC","crv":"P-256","key_ops":["sign","verify"],"attributes":{"exp":"*"}}
                -> $key
            """
        ) { try backend.generated(.ec()) }
        let expiry = try JSON(kms.request("/create").text)["attributes"]?["exp"]
        #expect((start...Timestamp.now.seconds).contains { expiry == .number(Double($0 + 2 * day)) })
    }

    /// Azure would add a version, and servers would switch to it.
    @Test func aNewKeyNeedsAFreeName() throws {
        let value = try BackendKeys.get().ec.der()
        let calls: [() throws -> Any] = [
            { try backend.generated(.ec()) }, { try backend.imported(.ec(), value) },
            { try backend.admin.prepareImport(.ec(), deadline: soon) },
        ]
        for call in calls {
            kms.expect("GET /keys/web$api -> $key", fails: .conflict, "already exists", call)
            kms.expect("GET /keys/web$api -> $denied", fails: .forbidden, "ForbiddenByRbac", call)
        }
        kms.expect("", fails: .unsupported, "key type") { try backend.generated(.sized(.rsa, 1_024)) }
        kms.expect("", fails: .unsupported, "session keys") { try backend.generated(.ec().with(\.isTransient, true)) }
        kms.expect("", fails: .invalid, "not a valid key name") { try backend.generated(.ec().with(\.name, key)) }
        kms.expect("GET /keys/web$api -> $none", fails: .invalid, "256 characters") {
            try backend.generated(.ec().with(\.attributes, ["id": filler(86)]))
        }
        for (response, isReserved) in [("$key", true), ("$none", false)] {
            try kms.expect("GET /deletedkeys/web$api -> " + response, returns: isReserved) {
                try backend.admin.isReserved(name: "web", deadline: soon)
            }
        }
    }

    @Test func anImportSendsEachNumberAndNoErrorQuotesOne() throws {
        let keys = try BackendKeys.get()
        let numbers = keys.rsaNumbers.map { #""\#($0)":"\#(Base64URL.text($1))""# }.joined(separator: ",")
        let start = "GET /keys/web$api -> $none\n" + #"PUT /keys/web$api once {"key":{"key_ops":["sign","verify"],"#
        let rsa = start + #""kty":"RSA",\#(numbers)}} -> "#
        let importRSA = { try backend.imported(.sized(.rsa, 2_048), keys.rsa.der()) }
        try kms.expect(rsa + "$key", importRSA)
        let echo = #"400 {"error":{"message":"bad \#(Base64URL.text(keys.rsaNumbers["p"] ?? []))"}}"#
        kms.expect(rsa + echo, fails: .invalid, "not shown", importRSA)
        let hsm = try kms.azure("hsm_keys = true")
        try kms.expect(start + #"$ec,"d":"*"},"Hsm":true} -> $key"#) { try hsm.imported(.ec(), keys.ec.der()) }
    }

    // MARK: Changes

    @Test func aRotationKeepsTheTypeButNotTheID() throws {
        let inHSM = kms.expand("$ec").replacing(#""EC""#, with: #""EC-HSM""#)
        let rotate = { try backend.admin.rotate(wholeKey: "web", deadline: soon).summary }
        try kms.expect(
            """
            GET /keys/web$api -> \(azureKey("$v1", key: inHSM, rest: #""tags":{"pkcs11-id":"%01","cost":"x"}"#))
            POST /keys/web/create$api once {"kty":"EC-HSM","crv":"P-256","key_ops":["sign","verify"],
                "tags":{"cost":"x","kms-pkcs11-older-ids":"true"}} -> \(azureKey("$v2"))
            """, returns: kms.expand("$v2=web"), rotate)
        let managed = azureKey("$v1", rest: #""managed":true"#)
        kms.expect("GET /keys/web$api -> " + managed, fails: .unsupported, "key of a certificate", rotate)
    }

    @Test func aRotationKeepsTheLifetime() throws {
        let start = Timestamp.now.seconds
        try kms.expect(
            """
            GET /keys/web$api -> \(azureKey("$v1", attributes: #""created":1000,"exp":901000"#))
            POST /keys/web/create$api once {"kty":"EC","crv":"P-256","key_ops":["sign","verify"],"attributes":{"exp":"*"}}
                -> \(azureKey("$v2"))
            """
        ) { try backend.admin.rotate(wholeKey: "web", deadline: soon) }
        let expiry = try JSON(kms.request("/create").text)["attributes"]?["exp"]
        #expect((start...Timestamp.now.seconds).contains { expiry == .number(Double($0 + 900_000)) })
    }

    @Test func theVaultDecidesWhichVersionIsTheNewest() throws {
        try kms.expect("$versions\nGET /keys/web$api -> $key", returns: key) {
            try backend.admin.versionStates(of: "web", deadline: soon).last?.id
        }
    }

    @Test func disablingStopsAllVersionsAndEnablingOnlyTheNewest() throws {
        func patch(_ id: String, _ isEnabled: Bool) -> String {
            #"PATCH /keys/\#(id)$api {"attributes":{"enabled":\#(isEnabled)}} -> $key"# + "\n"
        }
        try kms.expect(
            "$versions\nGET /keys/web$api -> \(azureKey("$v2"))\n" + patch("$v1", false) + patch("$v2", false)
        ) {
            try backend.admin.setEnabled(false, wholeKey: "web", deadline: soon)
        }
        let disabled = kms.expand("$versions").replacing(#""created""#, with: #""enabled":false,"created""#)
        try kms.expect(disabled + "\nGET /keys/web$api -> \(azureRefusal("KeyDisabled"))\n" + patch("$v2", true)) {
            try backend.admin.setEnabled(true, wholeKey: "web", deadline: soon)
        }
        try kms.expect(patch("$v1", false)) { try backend.admin.setEnabled(false, wholeKey: key, deadline: soon) }
    }

    @Test func deletingAVersionNeverDeletesOthers() throws {
        let delete = { try backend.delete(KeyID(key), deadline: soon) }
        kms.expect(
            "$versions\nGET /keys/web$api -> " + azureKey("$v2"), fails: .unsupported, "all its versions", delete)
        kms.expect("", fails: .unsupported, "one version") { try backend.admin.delete(wholeKey: key, deadline: soon) }
        try kms.expect(
            """
            GET /keys/web/versions$api -> 200 {"value":[{"kid":"$kid/$v1"}]}
            DELETE /keys/web$api once -> 200 {}
            """, delete)
    }

    @Test func anUpdateKeepsForeignTagsAndMarksTheNewestVersion() throws {
        var changes = KeyChanges()
        changes.attributes = ["id": [2]]
        try kms.expect(
            """
            GET /keys/$v1$api -> \(azureKey("$v1", rest: #""tags":{"pkcs11-label":"old","cost":"x"}"#))
            GET /keys/web$api -> \(azureKey("$v2", rest: #""tags":{"cost":"y"}"#))
            PATCH /keys/$v2$api {"tags":{"cost":"y","kms-pkcs11-older-ids":"true"}} -> \(azureKey("$v2"))
            PATCH /keys/$v1$api {"tags":{"cost":"x","pkcs11-id":"%02"}} -> $key
            """
        ) { try backend.update(KeyID(key), changes, deadline: soon) }
        changes.operations = [.decrypt]
        kms.expect("", fails: .forbidden, "operations") { try backend.update(KeyID(key), changes, deadline: soon) }
    }

    @Test func thePrintedRolesHaveLeastPrivileges() throws {
        func actions(_ kind: String, _ names: String...) -> String {
            "ataActions\": [" + names.map { "\"Microsoft.KeyVault/\(kind)/keys/\($0)\"" }.joined(separator: ", ") + "]"
        }
        let vault = try kms.slot(Transcript.azureSlot)
        expectText(
            vault.documents["web-server.sh"], has: actions("vaults", "read", "sign/action"), #""Actions": []"#,
            #"create --role "Key Signer for vault" --scope "$vault""#)
        expectText(
            vault.documents["administrator.sh"],
            has: actions("vaults", "read", "sign/action", "create/action", "update/action", "import/action", "delete"))
        expectText(vault.grant(of: [GrantedKey(name: "a", id: nil)]), has: "-o tsv)/keys/a\"")
        let hsm = try kms.slot(Transcript.azureSlot + "tls_server_name = 'a.managedhsm.azure.net'")
        expectText(
            hsm.documents["web-server.sh"], has: actions("managedHsm", "read/action", "sign/action"), "--scope /keys ")
    }
}
