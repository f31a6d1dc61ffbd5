// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import Testing

private let id = "1234abcd-12ab-34cd-56ef-1234567890ab"
private let account = "arn:aws:kms:eu-central-1:111122223333:"
private let digest = [UInt8](repeating: 0, count: 32)

private func refusal(_ type: String) -> HTTPResponse { answer(400, #"{"__type":"\#(type)","message":"no"}"#) }

private func metadata(_ id: String = id, state: String = "Enabled") -> HTTPResponse {
    answer(
        200,
        #"{"KeyMetadata":{"KeyId":"\#(id)","KeySpec":"ECC_NIST_P256","KeyUsage":"SIGN_VERIFY","KeyState":"\#(state)"}}"#
    )
}

/// One key with the aliases `www` and, created later, `app`. `override` can respond first.
private func oneKey(_ override: @escaping @Sendable (String, String) -> HTTPResponse? = { _, _ in nil })
    -> ScriptedTransport
{
    aws { operation, fields in
        let key = fields["KeyId"]?.text ?? ""
        if let response = override(operation, key) { return response }
        switch operation {
        case "DescribeKey":
            let names = [id, "alias/www", "alias/app", account + "key/" + id, account + "alias/www"]
            return names.contains(key) ? metadata() : refusal("NotFoundException")
        case "CreateKey": return metadata()
        case "ListKeys": return answer(200, #"{"Keys":[{"KeyId":"managed"},{"KeyId":"\#(id)"}]}"#)
        case "ListAliases":
            return answer(
                200,
                """
                {"Aliases":[{"AliasName":"alias/www","TargetKeyId":"\(id)","CreationDate":1},
                            {"AliasName":"alias/app","TargetKeyId":"\(id)","CreationDate":2},
                            {"AliasName":"alias/aws/s3","TargetKeyId":"managed"}]}
                """)
        case "ListResourceTags": return answer(200, #"{"Tags":[{"TagKey":"pkcs11-id","TagValue":"=01"}]}"#)
        default: return answer(200, #"{"PublicKey":"AQI=","Signature":"AQI="}"#)
        }
    }
}

private func withoutListing(_ operation: String, _ key: String) -> HTTPResponse? {
    operation.hasPrefix("List") ? refusal("AccessDeniedException") : nil
}

extension ScriptedTransport {
    /// The operations after the login.
    fileprivate var operations: [String] { requests.dropFirst().map(\.operation) }
}

extension AWSKMS {
    fileprivate func search(_ label: String?) throws -> [KeyDescription] {
        try listKeys(matching: KeyQuery(label: label), page: nil, deadline: soon).keys
    }

    fileprivate func key(_ name: String) throws -> KeyDescription {
        try #require(try keys(named: name, deadline: soon).first)
    }

    fileprivate func generate(_ name: String) throws(BackendError) -> KeyDescription {
        var specification = KeySpecification(name: name, type: .ec, operations: [.sign])
        specification.curve = .nistP256
        specification.attributes = ["id": [7]]
        return try generate(specification, deadline: Deadline(milliseconds: 10_000))
    }
}

struct AWSKeyTests {
    @Test(arguments: [
        ("", [false, true, true]), ("read_tags = true", [true, true, true]),
        ("read_tags = false", [false, false, false]),
    ])
    func tagsAreReadAsTheSettingSays(setting: String, expected: [Bool]) throws {
        let slot = try Transcript().slot(Transcript.awsSlot + setting, ["AWS_EC2_METADATA_DISABLED": "true"])
        let searches: [(any Backend) throws -> [String]] = [
            { try $0.objects(named: "www") }, { try $0.objects(matching: KeyQuery(label: "www")) },
            { try $0.objects() },
        ]
        for (search, readsTags) in zip(searches, expected) {
            let transport = oneKey()
            let backend = BackendTable.make(slot, transport: transport)
            try backend.logIn("AKID:secret")
            #expect(try !search(backend).isEmpty)
            #expect(transport.operations.contains("ListResourceTags") == readsTags)
        }
    }

    @Test func onlyALabelAvoidsTheListing() throws {
        let transport = oneKey()
        let backend = try signedIn(to: transport)
        for query in [KeyQuery(label: "www"), KeyQuery(storedID: [1])] {
            _ = try backend.listKeys(matching: query, page: nil, deadline: soon)
            #expect(backend.canNarrow(to: query) != transport.operations.contains("ListKeys"))
        }
    }

    @Test(arguments: [
        ("www", "www", id), ("alias/www", "www", id), (id, id, id),
        (account + "key/" + id, account + "key/" + id, account + "key/" + id),
        (account + "alias/www", account + "alias/www", account + "key/" + id),
    ])
    func aNamedKeyNeedsThreeActions(name: String, label: String, reference: String) throws {
        let transport = oneKey()
        let backend = try signedIn(to: transport)
        let key = try backend.key(name)
        #expect(key.label == Array(label.utf8) && key.id.text == reference)
        #expect(try backend.describe(key.id, deadline: soon) == key)
        _ = try backend.sign(SignatureRequest(digest, .standard(.ecdsa(.sha256)), key: key.id), deadline: soon)
        #expect(try transport.lastBody()["KeyId"] == .string(reference))
        #expect(transport.operations == ["DescribeKey", "GetPublicKey", "DescribeKey", "GetPublicKey", "Sign"])
    }

    @Test(arguments: [
        ("arn:aws:kms:us-east-1:111122223333:key/" + id, "is in region us-east-1"),
        ("arn:aws:iam::111122223333:role/web", "not the ARN"), ("arn:", "not the ARN"),
        (account + "key/", "not the ARN"), (account + "alias/a@b", "not the ARN"), (account + "key/a:b", "not the ARN"),
        ("", "not an alias"), ("alias/", "not an alias"), ("www.example.com", "not an alias"),
        (" www", "not an alias"), ("alias/aws/s3", "not an alias"),
    ])
    func aBadNameIsNotSent(name: String, cause: String) throws {
        let transport = oneKey()
        let backend = try signedIn(to: transport)
        let error = #expect(throws: BackendError.self) { try backend.keys(named: name, deadline: soon) }
        #expect(error?.message.contains(cause) == true && error?.remedy != nil && transport.operations.isEmpty)
    }

    @Test func theLoginDescribesTheFirstNamedKey() throws {
        let transport = oneKey()
        let backend = AWSKMS(transport: transport, settings: AWSSettings(region: "eu-central-1"), keys: ["www", "app"])
        try backend.authenticate(Secret("AKID:secret"), deadline: soon)
        #expect(try transport.lastBody()["KeyId"] == .string("alias/www") && transport.requests.count == 1)
    }

    @Test func eachNameIsAnObject() throws {
        let backend = try signedIn(to: oneKey())
        #expect(try ["www", "app", "www"].map { try backend.key($0).id.text } == [id, id + "@app", id])
        #expect(try backend.keys(named: "absent", deadline: soon).isEmpty)
    }

    @Test(arguments: ["www", id, account + "key/" + id, account + "alias/www"], [true, false])
    func aSearchFindsEachName(label: String, canList: Bool) throws {
        let backend = try signedIn(to: canList ? oneKey() : oneKey(withoutListing))
        #expect(try backend.search(label).filter { $0.name == label }.count == 1)
        #expect(try backend.search("absent").allSatisfy { $0.name != "absent" })
    }

    @Test func aSearchKeepsReleasedHandlesAndIDs() throws {
        let backend = try signedIn(to: oneKey())
        let found = try backend.search("app")
        #expect(found.map(\.id.text) == [id, id + "@app"] && found.allSatisfy { $0.attributes["id"] == [1] })
        #expect(try backend.key("www") == found.first)
    }

    @Test(arguments: [
        ("PendingDeletion", "pending deletion", "cancel-key-deletion"),
        ("PendingReplicaDeletion", "pending deletion", "cancel-key-deletion"), ("Disabled", "disabled", "enable-key"),
        ("PendingImport", "pending import", "import-key-material"), ("Unavailable", "unavailable", "custom key store"),
        ("Creating", "being created", "Try again"), ("Other", "state Other", "describe-key"),
    ])
    func anUnusableKeyNamesItsState(state: String, cause: String, remedy: String) throws {
        let backend = try signedIn(
            to: oneKey { operation, _ in
                ["DescribeKey": metadata(state: state), "GetPublicKey": refusal("DisabledException")][operation]
            })
        let error = #expect(throws: BackendError.self) { try backend.keys(named: "www", deadline: soon) }
        #expect(error?.message.contains(cause) == true && error?.remedy?.contains(remedy) == true)
        #expect(try backend.search("www").isEmpty && backend.search(nil).isEmpty)
    }

    @Test(arguments: [("Updating", true), ("Disabled", false)])
    func aKeyWithAPublicKeyIsShown(state: String, isEnabled: Bool) throws {
        let backend = try signedIn(
            to: oneKey { operation, _ in operation == "DescribeKey" ? metadata(state: state) : nil })
        #expect(try backend.key("www").isEnabled == isEnabled)
        #expect(try backend.search(nil).map(\.isEnabled) == [isEnabled, isEnabled])
    }

    @Test func aListingSkipsManagedKeysAndOutlastsThrottling() throws {
        let refusals = Locked(0)
        let transport = oneKey { operation, key in
            #expect(key != "managed")
            guard operation == "GetPublicKey" else { return nil }
            return refusals.withLock { count -> HTTPResponse? in
                count += 1
                return count <= 20 ? refusal("ThrottlingException") : nil
            }
        }
        let backend = try signedIn(to: transport)
        #expect(try ManualClock().run { try backend.search(nil) }.map(\.name) == ["www", "app"])
    }

    @Test func theOldKeyOutlivesItsAlias() throws {
        let hasMoved = Locked(false)
        let transport = oneKey { _, key in key == "alias/www" && hasMoved.withLock({ $0 }) ? metadata("new") : nil }
        let backend = try signedIn(to: transport)
        let old = try backend.key("www")
        hasMoved.withLock { $0 = true }
        #expect(try backend.key("www").id.text == "new")
        #expect(try backend.describe(old.id, deadline: soon) == old)
        // Renaming the old key must not take the alias from the new one.
        var changes = KeyChanges()
        changes.name = "retired"
        #expect(try backend.update(old.id, changes, deadline: soon).name == "retired")
        #expect(!transport.operations.contains("DeleteAlias"))
    }

    @Test(arguments: [("www", "ScheduleKeyDeletion"), ("app", "DeleteAlias")])
    func onlyTheOldestAliasDeletesTheKey(name: String, operation: String) throws {
        let transport = oneKey()
        let backend = try signedIn(to: transport)
        try backend.delete(try backend.key(name).id, deadline: soon)
        #expect(transport.operations.filter { $0.contains("Delet") } == [operation])
    }

    @Test func aFailedRenameIsUndone() throws {
        let transport = oneKey { operation, _ in operation == "TagResource" ? refusal("AccessDeniedException") : nil }
        let backend = try signedIn(to: transport)
        var changes = KeyChanges()
        changes.name = "other"
        changes.attributes = ["subject": [1]]
        let key = try backend.key("www")
        #expect(throws: BackendError.self) { try backend.update(key.id, changes, deadline: soon) }
        #expect(transport.operations.suffix(3) == ["CreateAlias", "TagResource", "DeleteAlias"])
        #expect(try transport.lastBody()["AliasName"] == .string("alias/other"))
    }

    // MARK: Eventual consistency

    /// After CreateKey, `operation` gets `response` so many times.
    private func late(_ operation: String, _ response: HTTPResponse, times: Int) -> ScriptedTransport {
        let left = Locked<Int?>(nil)
        return oneKey { asked, key in
            left.withLock { left -> HTTPResponse? in
                if asked == "CreateKey" { left = times }
                guard let count = left else { return nil }
                guard asked == operation, count > 0 else { return key == "alias/new" ? metadata() : nil }
                left = count - 1
                return response
            }
        }
    }

    @Test(
        arguments: ["CreateAlias", "GetPublicKey", "Sign", "TagResource", "ScheduleKeyDeletion"],
        ["NotFoundException", "KMSInvalidStateException"])
    func aNewKeyIsWaitedFor(operation: String, error: String) throws {
        let transport = late(operation, refusal(error), times: 5)
        let backend = try signedIn(to: transport)
        try ManualClock().run {
            let key = try backend.generate("new")
            _ = try backend.sign(SignatureRequest(digest, .standard(.ecdsa(.sha256)), key: key.id), deadline: soon)
            // ListResourceTags still has another value.
            #expect(try backend.describe(key.id, deadline: soon).attributes == ["id": [7]])
            var changes = KeyChanges()
            changes.attributes = ["id": [8]]
            _ = try backend.update(key.id, changes, deadline: soon)
            try backend.delete(key.id, deadline: soon)
        }
        #expect(transport.operations.count { $0 == operation } >= 6)
    }

    @Test(arguments: [refusal("NotFoundException"), metadata(state: "PendingImport"), metadata("previous")])
    func aNewAliasIsWaitedFor(response: HTTPResponse) throws {
        let backend = try signedIn(to: late("DescribeKey", response, times: 5))
        let key = try ManualClock().run { try backend.generate("new") }
        #expect(key.id.text == id && key.isEnabled)
    }

    @Test(arguments: [
        ("CreateAlias", ["ScheduleKeyDeletion"]), ("DescribeKey", ["ScheduleKeyDeletion", "DeleteAlias"]),
        ("GetPublicKey", ["ScheduleKeyDeletion", "DeleteAlias"]),
    ])
    func aKeyThatNeverAppearsIsDeleted(operation: String, cleanup: [String]) throws {
        let transport = late(operation, refusal("NotFoundException"), times: .max)
        let backend = try signedIn(to: transport)
        ManualClock().run {
            let deadline = Deadline(milliseconds: 10_000)
            let error = #expect(throws: BackendError.self) { try backend.generate("new") }
            #expect(error?.message.contains("not usable in time") == true && deadline.remaining > 2_000)
        }
        #expect(transport.operations.filter { $0.contains("Delet") } == cleanup)
    }
}
