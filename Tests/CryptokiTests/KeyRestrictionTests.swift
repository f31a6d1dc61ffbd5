// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import KMSBackend
import KMSModel
import KMSSupport
import Testing

@Suite("No mechanism gets around a key's restrictions")
struct KeyRestrictionTests {
    private let rig: Rig

    init() throws { rig = try Rig() }

    /// With two hashes in OAEP, the module would have to export the key, and wrap it itself.
    @Test func aSensitiveKeyIsNotExportedForWrappingOrAsASalt() throws {
        rig.backend.state.withLock { $0.keys = [Samples.key("rsa", .rsa, operations: [.wrapKey, .decrypt])] }
        let wrapping = try rig.only(CKO_PUBLIC_KEY)
        let base = try rig.aes(token: false, [TestAttribute(CKA_DERIVE, true)])
        for isSensitive in [true, false] {
            let key = try rig.aes(
                token: true, [TestAttribute(CKA_EXTRACTABLE, true), TestAttribute(CKA_SENSITIVE, isSensitive)])
            let hkdf = TestMechanism(CKM_HKDF_DERIVE) { _ in
                CK_HKDF_PARAMS(
                    bExtract: CK_TRUE, bExpand: CK_TRUE, prfHashMechanism: CKM_SHA256, ulSaltType: CKF_HKDF_SALT_KEY,
                    pSalt: nil, ulSaltLen: 0, hSaltKey: key, pInfo: nil, ulInfoLen: 0)
            }
            let results = [
                result { _ = try rig.wrap(.oaep(mgf: CKG_MGF1_SHA1), wrapping, key) },
                result { _ = try rig.derive(hkdf, base, [TestAttribute(CKA_VALUE_LEN, 16)]) },
            ]
            let refusals = [CKR_MECHANISM_PARAM_INVALID, CKR_KEY_FUNCTION_NOT_PERMITTED]
            #expect(results == (isSensitive ? refusals : [CKR_OK, CKR_OK]))
            #expect(rig.backend.calls.contains(.export) != isSensitive)
        }
    }

    @Test(arguments: [true, false])
    func messagesDoNotAvoidThePINOfEachSignature(needsPIN: Bool) throws {
        let key = try rig.pair(token: true, private: [TestAttribute(CKA_ALWAYS_AUTHENTICATE, needsPIN)])
        let rv = result {
            try TestMechanism(CKM_ECDSA_SHA256).with { try rig.session.messageSignInit($0, key: key.privateKey) }
        }
        #expect(rv == (needsPIN ? CKR_KEY_FUNCTION_NOT_PERMITTED : CKR_OK))
    }

    @Test(arguments: [true, false])
    func rawRSANeedsAKeyThatMayDecrypt(mayDecrypt: Bool) throws {
        let rv = try signInit(
            CKM_RSA_X_509, Samples.key("rsa", .rsa, operations: [.sign, mayDecrypt ? .decrypt : .verify]))
        #expect(rv == (mayDecrypt ? CKR_OK : CKR_MECHANISM_INVALID))
    }

    @Test func aShortRSAKeyIsNeitherUsedNorImported() throws {
        var key = Samples.key("rsa", .rsa)
        key.publicKey = Samples.shortRSA
        #expect(try signInit(CKM_SHA256_RSA_PKCS, key) == CKR_KEY_SIZE_RANGE)
        let modulus = try rig.read(rig.only(CKO_PUBLIC_KEY), CKA_MODULUS)
        let error = #expect(throws: CKError.self) {
            try rig.create([
                TestAttribute(CKA_CLASS, CKO_PUBLIC_KEY), TestAttribute(CKA_KEY_TYPE, CKK_RSA),
                TestAttribute(CKA_MODULUS, modulus), TestAttribute(CKA_PUBLIC_EXPONENT, [1, 0, 1]),
            ])
        }
        #expect(error?.rv == CKR_ATTRIBUTE_VALUE_INVALID)
    }

    @Test(
        arguments: [(1_024, [1, 0, 1]), (2_048, [1]), (2_048, [1, 0, 0]), (2_048, [3, 0, 0, 0, 1])] as [(UInt, [UInt8])]
    )
    func aWeakRSAKeyIsNotGenerated(bits: CK_ULONG, exponent: [UInt8]) throws {
        let sizes = try template(TestAttribute(CKA_MODULUS_BITS, bits), TestAttribute(CKA_PUBLIC_EXPONENT, exponent))
        expect(CKR_ATTRIBUTE_VALUE_INVALID) {
            _ = try TestMechanism(CKM_RSA_PKCS_KEY_PAIR_GEN).with {
                try rig.token.generateKeyPair($0, public: sizes, private: template(), by: rig.session.owner)
            }
        }
        #expect(rig.backend.calls.isEmpty)
    }

    @Test(arguments: [(CKM_SHA256_RSA_PKCS, CKR_OK), (CKM_SHA384_RSA_PKCS, CKR_MECHANISM_INVALID)])
    func aKeyWithAFixedAlgorithmSignsWithNoOther(mechanism: CK_MECHANISM_TYPE, rv: CK_RV) throws {
        var key = Samples.key("rsa", .rsa)
        key.binding = AlgorithmBinding(.pkcs1, .sha256)
        #expect(try signInit(mechanism, key, Rig([.ofFake, .fixedAlgorithms])) == rv)
    }

    @Test func aKeyThatIsNotManageableIsNeitherDestroyedNorChanged() throws {
        var key = Samples.key("www", .ec)
        key.isManageable = false
        rig.backend.state.withLock { [key] in $0.keys = [key] }
        let handle = try rig.only(CKO_PRIVATE_KEY)
        expect(CKR_ACTION_PROHIBITED) { try rig.destroy(handle) }
        expect(CKR_ACTION_PROHIBITED) { try rig.set(handle, TestAttribute(CKA_LABEL, "other")) }
        #expect(rig.backend.keys == [key])
    }

    @Test func theSlotsOwnCredentialChangesNothingWithoutALogin() throws {
        let rig = try Rig(isLoggedIn: false) { $0.apiKey = Secret("right") }
        rig.backend.state.withLock { $0.keys = [Samples.key("www", .ec)] }
        let handle = try rig.only(CKO_PUBLIC_KEY)
        expect(CKR_USER_NOT_LOGGED_IN) { _ = try rig.copy(handle) }
        #expect(rig.backend.calls.isEmpty)
        try rig.login("")
        _ = try rig.copy(handle)
    }

    @Test func aDisabledKeyIsCheckedAgainEveryFiveSeconds() throws {
        var key = Samples.key("www", .ec)
        key.isEnabled = false
        #expect(try signInit(CKM_ECDSA, key) == CKR_KEY_FUNCTION_NOT_PERMITTED)
        let handle = try rig.only(CKO_PRIVATE_KEY)
        rig.backend.state.withLock { $0.keys[0].isEnabled = true }
        for (seconds, rv) in [(4, CKR_KEY_FUNCTION_NOT_PERMITTED), (1, CKR_OK)] {
            rig.clock.advance(seconds: seconds)
            #expect(result { try TestMechanism(CKM_ECDSA).with { try rig.session.signInit($0, key: handle) } } == rv)
        }
    }

    /// The result of C_SignInit with the KMS's only key.
    private func signInit(_ mechanism: CK_MECHANISM_TYPE, _ key: KeyDescription, _ other: Rig? = nil) throws -> CK_RV {
        let rig = other ?? rig
        rig.backend.state.withLock { $0.keys = [key] }
        let handle = try rig.only(CKO_PRIVATE_KEY)
        return result { try TestMechanism(mechanism).with { try rig.session.signInit($0, key: handle) } }
    }
}
