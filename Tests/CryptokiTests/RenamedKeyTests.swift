import CPKCS11
import Cryptoki
import KMSBackend
import KMSModel
import KMSSupport
import TestSupport
import Testing

private func key(_ name: String, id: UInt8) -> KeyDescription {
    var key = Samples.key(name, .ec)
    key.id = KeyID("key-\(id)")
    key.attributes["id"] = [id]
    return key
}

extension Rig {
    /// The search of libp11 after a fork.
    fileprivate func privateKeys(_ label: String, id: UInt8) throws -> [CK_OBJECT_HANDLE] {
        try find(
            TestAttribute(CKA_CLASS, CKO_PRIVATE_KEY), TestAttribute(CKA_LABEL, label), TestAttribute(CKA_ID, [id]))
    }

    fileprivate func labels() throws -> [String] {
        try find(TestAttribute(CKA_CLASS, CKO_PRIVATE_KEY)).map { try token.object($0).label }
    }

    /// Changes the keys at the KMS, and lets the cache expire.
    fileprivate func store(_ keys: KeyDescription...) {
        backend.state.withLock { $0.keys = keys }
        clock.advance(seconds: 61)
    }
}

@Suite struct RenamedKeyTests {
    @Test(arguments: [false, true], [[], ["www"]])
    func theOldLabelAndTheIDFindARotatedKey(listsFirst: Bool, names: [String]) throws {
        let rig = try Rig(keys: names)
        rig.store(key("www", id: 1))
        let old = try #require(try rig.privateKeys("www", id: 1).first)
        for _ in 0..<2 {
            rig.store(key("www/1", id: 1), key("www", id: 2))
            if listsFirst { _ = try rig.find() }
            #expect(try rig.privateKeys("www", id: 1) == [old])
            #expect(try rig.token.object(old).label == "www/1")
            let byLabel = try rig.find(TestAttribute(CKA_CLASS, CKO_PRIVATE_KEY), TestAttribute(CKA_LABEL, "www"))
            #expect(try byLabel == rig.privateKeys("www", id: 2) && byLabel.count == 1 && byLabel != [old])
            #expect(try rig.privateKeys("never", id: 1).isEmpty)
        }
    }

    @Test func aDeletedKeyIsNotFound() throws {
        let rig = try Rig()
        rig.store(key("www", id: 1))
        #expect(try rig.privateKeys("www", id: 1).count == 1)
        rig.store()
        #expect(try rig.privateKeys("www", id: 1).isEmpty)
    }

    @Test func aRenamedKeyIsFoundDuringAnOutage() throws {
        let rig = try Rig()
        rig.store(key("www", id: 1))
        let old = try rig.privateKeys("www", id: 1)
        rig.store(key("old", id: 1))
        _ = try rig.find()
        rig.backend.state.withLock { $0.failure = BackendError(.unavailable, "away") }
        #expect(try rig.privateKeys("www", id: 1) == old)
    }

    @Test func aLabelThatThisProcessChangedIsGone() throws {
        let rig = try Rig()
        rig.store(key("www", id: 1))
        try rig.set(try #require(try rig.privateKeys("www", id: 1).first), TestAttribute(CKA_LABEL, "new"))
        rig.clock.advance(seconds: 61)
        #expect(try rig.privateKeys("www", id: 1).isEmpty)
    }
}

@Suite struct NamedKeysTests {
    @Test func onlyTheNamedKeysAreReadAndShown() throws {
        let rig = try Rig(keys: ["b", "missing", "a"])
        rig.store(key("a", id: 1), key("b", id: 2), key("c", id: 3))
        #expect(try rig.labels() == ["b", "a"])
        #expect(try rig.privateKeys("c", id: 3).isEmpty)
        #expect(try rig.find(TestAttribute(CKA_CLASS, CKO_PRIVATE_KEY), TestAttribute(CKA_ID, [UInt8(1)])).count == 1)
        #expect(rig.backend.state.withLock { $0.namesListed.sorted() } == ["a", "b", "missing"])
        #expect(rig.backend.state.withLock { $0.listings } == 3)
    }

    @Test func aSearchForOneNameReadsOnlyThatKey() throws {
        let rig = try Rig(keys: ["a", "b"])
        rig.store(key("a", id: 1), key("b", id: 2))
        #expect(try rig.privateKeys("b", id: 2).count == 1)
        #expect(rig.backend.state.withLock { $0.namesListed } == ["b"])
    }

    @Test func manyNamesTakeSeveralPages() throws {
        let keys = (0..<UInt8(250)).map { key("k\($0)", id: $0) }
        let rig = try Rig(keys: keys.map(\.name))
        rig.backend.state.withLock { $0.keys = keys }
        #expect(try rig.labels() == keys.map(\.name))
    }

    @Test func anOutageIsNoMissingKey() throws {
        let rig = try Rig(keys: ["a"])
        rig.backend.fail(.list, .unavailable)
        #expect(throws: CKError(CKR_DEVICE_ERROR)) { try rig.find() }
    }

    @Test func theVariablesSetTheFirstSlot() throws {
        let variables = ["KMS_PKCS11_BACKEND": "openbao", "KMS_PKCS11_KEYS": " www , api,,www"]
        let configuration = try ConfigurationFolder().load("keys = [\"other\"]", variables)
        #expect(configuration.slots.map(\.backend) == ["openbao"])
        #expect(configuration.slots.map(\.keys) == [["www", "api"]])
    }

    @Test func aSlotOfAnotherBackendInheritsNoKeys() throws {
        let text = "keys = [\"www\"]\n[[slot]]\nlabel = \"a\"\n[[slot]]\nlabel = \"b\"\nbackend = \"openbao\""
        #expect(try ConfigurationFolder().load(text).slots.map(\.keys) == [["www"], []])
    }

    @Test(arguments: [
        ("keys = []", [:], "it must list 1 to 10000 keys"),
        ("keys = [\"\"]", [:], "each name must have 1 to 2048 bytes"),
        ("keys = \"www\"", [:], "keys must be an array of strings"),
        ("", ["KMS_PKCS11_KEYS": ","], "KMS_PKCS11_KEYS: it must list"),
        ("", ["KMS_PKCS11_BACKEND": "vault"], "KMS_PKCS11_BACKEND: unknown backend"),
        ("backend = \"fortanix\"", ["KMS_PKCS11_BACKEND": "openbao"], "kms-pkcs11.conf:1 sets a different backend"),
    ])
    func mistakes(text: String, variables: [String: String], message: String) throws {
        #expect(try ConfigurationFolder().failure(text, variables).contains(message))
    }
}
