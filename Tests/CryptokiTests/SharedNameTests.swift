// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import KMSBackend
import KMSClient
import Testing

@Suite("A label or an ID finds one key")
struct SharedNameTests {
    private let id = TestAttribute(CKA_ID, [0x10])

    private func find(_ token: Token, _ objectClass: CK_OBJECT_CLASS, _ name: TestAttribute) throws
        -> [CK_OBJECT_HANDLE]
    {
        try token.find(template([TestAttribute(CKA_CLASS, objectClass), name]))
    }

    @Test("No function gives an ID to a second key, although the cache says that it is free")
    func takenID() throws {
        let rig = try Rig()
        let other = try rig.aes(token: true, label: "other")
        let session = try rig.aes(token: false, [id])
        #expect(try rig.find(TestAttribute(CKA_TOKEN, true), id).isEmpty)
        _ = try rig.otherProcess().create(
            template([
                TestAttribute(CKA_CLASS, CKO_SECRET_KEY), TestAttribute(CKA_KEY_TYPE, CKK_AES),
                TestAttribute(CKA_TOKEN, true), TestAttribute(CKA_VALUE, Rig.keyValue), id,
            ]), by: rig.session.owner)
        let attempts: [() throws -> Void] = [
            { _ = try rig.aes(token: true, [id]) }, { _ = try rig.pair(token: true, private: [id]) },
            { _ = try rig.pair(token: true, public: [id]) }, { try rig.set(other, id) },
            { _ = try rig.copy(other, id) },
            { _ = try rig.copy(session, TestAttribute(CKA_TOKEN, true)) },
        ]
        for attempt in attempts { expect(CKR_ATTRIBUTE_VALUE_INVALID, attempt) }
        #expect(rig.backend.keys.count(where: { $0.attributes["id"] == [0x10] }) == 1)
    }

    @Test("A failed check is no proof that an ID is free")
    func failedCheck() throws {
        let rig = try Rig()
        rig.backend.fail(.list, .unavailable)
        expect(CKR_DEVICE_ERROR) { _ = try rig.aes(token: true, [id]) }
        #expect(rig.backend.keys.isEmpty)
    }

    @Test("A key keeps its ID in a copy, and a destroyed key frees it")
    func ownID() throws {
        let rig = try Rig()
        let key = try rig.aes(token: true, [id])
        try rig.set(key, id)
        try rig.destroy(rig.copy(key))
        try rig.destroy(key)
        _ = try rig.aes(token: true, [id])
    }

    @Test(
        "Of stored duplicates, the oldest is the only result of a search, and the last of a listing", arguments: [0, 1])
    func storedDuplicates(oldest: Int) throws {
        let rig = try Rig()
        let keys = try ["a", "b"].map { try rig.aes(token: true, label: $0) }
        rig.backend.state.withLock { state in
            for index in state.keys.indices {
                state.keys[index].attributes["id"] = [0x10]
                state.keys[index].creationTime = index == oldest ? "2026-01-01T00:00:00Z" : "2026-01-02T00:00:00Z"
            }
        }
        let token = try rig.otherProcess()
        #expect(try find(token, CKO_SECRET_KEY, id) == [keys[oldest]])
        #expect(try token.find(template([id])) == [keys[oldest]])
        #expect(try token.find(template()) == [keys[1 - oldest], keys[oldest]])
        #expect(try token.find(template([id, TestAttribute(CKA_LABEL, "b")])) == [keys[1]])
    }

    @Test("Duplicates that share label and ID have one winner for both")
    func oneWinner() throws {
        let rig = try Rig()
        let keys = try ["a", "a"].map { try rig.aes(token: true, label: $0) }
        rig.backend.state.withLock { state in
            for index in state.keys.indices {
                state.keys[index].attributes["id"] = [0x10]
                state.keys[index].creationTime = "2026-01-0\(2 - index)T00:00:00Z"
            }
        }
        let token = try rig.otherProcess()
        for name in [id, TestAttribute(CKA_LABEL, "a")] { #expect(try find(token, CKO_SECRET_KEY, name) == [keys[0]]) }
        #expect(try token.find(template()).last == keys[0])
    }

    @Test("A public key follows the new label of its private key")
    func newLabel() throws {
        let rig = try Rig()
        let (old, new) = (TestAttribute(CKA_LABEL, "pair"), TestAttribute(CKA_LABEL, "new"))
        let pair = try rig.pair(token: true, public: [old])
        try rig.set(pair.privateKey, new)
        #expect(try find(rig.otherProcess(), CKO_PUBLIC_KEY, new) == [pair.publicKey])
    }

    @Test("A session copy of a destroyed private key does not return to the token")
    func destroyedOriginal() throws {
        let rig = try Rig()
        let pair = try rig.pair(token: true)
        let view = try rig.copy(pair.privateKey, TestAttribute(CKA_TOKEN, false))
        try rig.destroy(pair.privateKey)
        expect(CKR_OBJECT_HANDLE_INVALID) { _ = try rig.copy(view, TestAttribute(CKA_TOKEN, true)) }
    }

    @Test("A new pair does not get the public key of a destroyed private key")
    func leftoverPublicKey() throws {
        let rig = try Rig()
        try rig.destroy(rig.pair(token: true, private: [id]).privateKey)
        let new = try rig.pair(token: true, private: [id])
        for name in [id, TestAttribute(CKA_LABEL, "pair")] {
            #expect(try find(rig.otherProcess(), CKO_PUBLIC_KEY, name) == [new.publicKey])
            #expect(try find(rig.otherProcess(), CKO_PRIVATE_KEY, name) == [new.privateKey])
        }
        #expect(try rig.otherProcess().find(template([TestAttribute(CKA_CLASS, CKO_PUBLIC_KEY)])).last == new.publicKey)
    }

    @Test("A private key without its public key does not get another pair's")
    func leftoverPrivateKey() throws {
        let rig = try Rig()
        let old = try rig.pair(token: true)
        try rig.destroy(old.publicKey)
        _ = try rig.pair(token: true)
        let label = TestAttribute(CKA_LABEL, "pair")
        #expect(try find(rig.otherProcess(), CKO_PRIVATE_KEY, label) == [old.privateKey])
        #expect(try find(rig.otherProcess(), CKO_PUBLIC_KEY, label).isEmpty)
    }
}
