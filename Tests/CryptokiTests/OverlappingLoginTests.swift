import CPKCS11
import Cryptoki
import KMSSupport
import Testing

/// The backend's calls are the moments at which another thread comes between, so each order is certain.
@Suite("A login and a logout at the same time")
struct OverlappingLoginTests {
    private let rig: Rig

    init() throws { rig = try Rig(isLoggedIn: false) }

    private var holdsCredential: Bool { rig.backend.state.withLock { $0.holdsCredential } }

    /// Lets another thread do `body` at the first such call.
    private func during(_ wanted: FakeBackend.Call, _ body: @escaping @Sendable (Token) throws -> Void) {
        rig.backend.meanwhile { [backend = rig.backend, token = rig.token] call in
            guard call == wanted else { return }
            backend.meanwhile(nil)
            #expect(throws: Never.self) { try body(token) }
        }
    }

    private static func login(_ token: Token) throws {
        try withInput(Array("right".utf8)) { try token.login(CKU_USER, pin: $0) }
    }

    @Test("Nobody logs in before the logout has dropped the credential")
    func loginDuringLogout() throws {
        try rig.login()
        let isTried = Locked(false)
        during(.signOut) { token in
            #expect(throws: CKError(CKR_USER_ALREADY_LOGGED_IN)) { try Self.login(token) }
            isTried.withLock { $0 = true }
        }
        try rig.token.logout()
        #expect(isTried.withLock { $0 })
        #expect(!rig.token.login.isLoggedIn && !holdsCredential)
        try rig.login()
        #expect(rig.token.login.isLoggedIn && holdsCredential)
    }

    @Test("A login whose credential a logout has dropped is made again")
    func logoutDuringLogin() throws {
        during(.authenticated) { token in
            try Self.login(token)
            try token.logout()
        }
        try rig.login()
        #expect(rig.token.login.isLoggedIn && holdsCredential)
        #expect(rig.backend.state.withLock { $0.authentications } == 3)
    }
}
