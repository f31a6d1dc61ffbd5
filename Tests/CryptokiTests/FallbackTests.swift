// SPDX-License-Identifier: Apache-2.0
import CPKCS11
import Cryptoki
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

@Suite("An outage may use the fallback, and a refusal never does")
struct FallbackTests {
    private let first: Rig
    private let second: Rig
    private let key: PrivateKey

    init() throws {
        key = try PrivateKey.generateEC(.nistP256, in: TestContext.get())
        second = try Rig(isLoggedIn: false) { $0.apiKey = Secret("right") }
        first = try Rig(fallback: second) { _ in }
        try first.backend.add(key, as: "www")
    }

    private var fallbackSignatures: Int { second.backend.state.withLock { $0.signatures.count } }

    @Test(arguments: [BackendError.Kind.unavailable, .timedOut, .throttled, .protocolViolation], ["www", "copy"])
    func theCopySignsDuringAnOutage(kind: BackendError.Kind, name: String) throws {
        try second.backend.add(key, as: name)
        try sign()
        #expect(fallbackSignatures == 0)
        try sign(failing: kind)
        #expect(fallbackSignatures == 1)
    }

    @Test(arguments: [
        (BackendError.Kind.forbidden, CKR_KEY_FUNCTION_NOT_PERMITTED), (.notFound, CKR_KEY_HANDLE_INVALID),
        (.unauthenticated, CKR_USER_NOT_LOGGED_IN), (.invalid, CKR_DATA_INVALID), (.conflict, CKR_FUNCTION_FAILED),
    ])
    func aRefusalIsFinalAlsoInALaterOutage(kind: BackendError.Kind, rv: CK_RV) throws {
        try second.backend.add(key, as: "www")
        expect(rv) { try sign(failing: kind) }
        #expect(first.backend.state.withLock { $0.signatures.count } == 1)
        expect(CKR_DEVICE_ERROR) { try sign(failing: .unavailable) }
        #expect(fallbackSignatures == 0)

        // A signature of the first KMS ends the refusal.
        try sign()
        try sign(failing: .unavailable)
        #expect(fallbackSignatures == 1)
    }

    @Test func anotherKeyWithTheSameNameIsNotAsked() throws {
        try second.backend.add(PrivateKey.generateEC(.nistP256, in: TestContext.get()), as: "www")
        expect(CKR_DEVICE_ERROR) { try sign(failing: .unavailable) }
        #expect(fallbackSignatures == 0)
    }

    @Test(arguments: [(false, ObjectState.active), (true, .deactivated), (true, .compromised)])
    func aRevokedCopyIsNotAsked(isEnabled: Bool, state: ObjectState) throws {
        try second.backend.add(key, as: "www")
        second.backend.state.withLock { ($0.keys[0].isEnabled, $0.keys[0].state) = (isEnabled, state) }
        expect(CKR_DEVICE_ERROR) { try sign(failing: .unavailable) }
        #expect(fallbackSignatures == 0)
    }

    /// By default, the first KMS's ECDSA signatures are not verified.
    @Test func theFallbacksSignatureIsAlwaysVerified() throws {
        try second.backend.add(key, as: "www")
        let wrong = try key.sign([UInt8](repeating: 2, count: 32), algorithm: .ecdsa(.sha256))
        second.backend.state.withLock { $0.signature = wrong }
        expect(CKR_DEVICE_ERROR) { try sign(failing: .unavailable) }
        #expect(fallbackSignatures == 1)
    }

    @Test func trafficDoesNotRepeatTheFallbacksRefusedLogin() throws {
        second.backend.state.withLock { $0.acceptedCredential = "another" }
        first.clock.run {
            for (seconds, logins) in [(0, 1), (4, 1), (1, 2)] {
                first.clock.advance(seconds: seconds)
                expect(CKR_DEVICE_ERROR) { try sign(failing: .unavailable) }
                #expect(second.backend.state.withLock { $0.authentications } == logins)
            }
        }
    }

    /// The middle slot has never seen the key, so it signs with a placeholder.
    @Test(arguments: [(BackendError.Kind.unavailable, CKR_OK), (.forbidden, CKR_DEVICE_ERROR)])
    func onlyAnOutageOfASearchLeadsToTheNextFallback(kind: BackendError.Kind, rv: CK_RV) throws {
        let middle = try Rig(isLoggedIn: false, fallback: second) { $0.apiKey = Secret("right") }
        let start = try Rig(fallback: middle) { _ in }
        for rig in [start, middle, second] { try rig.backend.add(key, as: "www") }
        var failure = BackendError(kind, "no")
        failure.retryAfterSeconds = 60
        middle.backend.state.withLock { [failure] in $0.failures[.list] = failure }
        start.backend.fail(.sign, .unavailable)
        let handle = try start.only(CKO_PRIVATE_KEY)
        #expect(result { _ = try start.session.sign(TestMechanism(CKM_ECDSA_SHA256), handle, [1]) } == rv)
        #expect(fallbackSignatures == (rv == CKR_OK ? 1 : 0))
    }

    @Test func aRefusalEndsAfterTenMinutesUnlessAnOutageExtendsIt() {
        let refusals = Refusals()
        let request = SignatureRequest([1], .pkcs1Block, key: KeyID("k"))
        first.clock.run {
            refusals.note(BackendError(.forbidden, "no"), of: request, publicKey: [1])
            #expect(!refusals.holds([2]))
            for (seconds, holds) in [(599, true), (599, true), (601, false)] {
                first.clock.advance(seconds: seconds)
                #expect(refusals.holds([1]) == holds)
            }
            refusals.note(BackendError(.unauthenticated, "no"), of: nil, publicKey: [1])
            #expect(refusals.holds([2]))
        }
    }

    @Test func onlyASignatureEndsARefusalAtARecheck() {
        let refusals = Refusals()
        let request = SignatureRequest([1], .pkcs1Block, key: KeyID("k"))
        refusals.note(BackendError(.forbidden, "no"), of: request, publicKey: [1])
        for kind in [BackendError.Kind.forbidden, .unavailable, nil] {
            let isRechecked = refusals.recheckOldest { _ throws(BackendError) in
                if let kind { throw BackendError(kind, "no") }
            }
            #expect(isRechecked && refusals.holds([1]) == (kind != nil))
        }
    }

    private func sign(failing kind: BackendError.Kind? = nil) throws {
        first.backend.fail(.sign, kind)
        let mechanism = TestMechanism(CKM_ECDSA_SHA256)
        let signature = try first.session.sign(mechanism, first.only(CKO_PRIVATE_KEY), [1])
        try first.session.verify(mechanism, first.only(CKO_PUBLIC_KEY), [1], signature)
    }
}
