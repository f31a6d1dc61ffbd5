import CPKCS11
import Cryptoki
import Foundation
import KMSClient
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

@Suite("A credential in a file that is written anew")
struct CredentialFileTests {
    private let backend: FakeBackend
    private let clock = ManualClock()
    private let folder: ConfigurationFolder

    init() throws {
        backend = FakeBackend(material: LocalKeys(in: try TestContext.get()))
        backend.state.withLock { $0.keys = [Samples.key("rsa", .rsa)] }
        folder = try ConfigurationFolder()
        try folder.write("right", to: "api-key")
    }

    private var reference: String { "file:\(folder.path)/api-key" }
    private var authentications: Int { backend.state.withLock { $0.authentications } }

    private func token(isConfigured: Bool = false) throws -> Token {
        var settings = Configuration.Slot()
        if isConfigured { settings = try folder.load("api_key = \"\(reference)\"").slots[0] }
        return Token(
            slotID: 1, settings: settings, endpoint: "https://kms.invalid", backend: backend,
            context: try TestContext.get(), now: { [clock] in clock.now })
    }

    private func login(_ token: Token, _ pin: String?) throws {
        guard let pin else { return try token.login(CKU_USER, pin: Input(nil, 0)) }
        try withInput(Array(pin.utf8)) { try token.login(CKU_USER, pin: $0) }
    }

    private func replace(by text: String, accepts accepted: String) throws {
        try folder.write(text, to: "api-key")
        backend.state.withLock { $0.acceptedCredential = accepted }
    }

    @Test("The next login takes it while the old one still works", arguments: [false, true])
    func nextLogin(isConfigured: Bool) throws {
        let token = try token(isConfigured: isConfigured)
        let pin = isConfigured ? nil : reference
        try login(token, pin)
        token.login.reset()
        try login(token, pin)
        #expect(authentications == 1)
        try replace(by: "another", accepts: "another")
        token.login.reset()
        try login(token, pin)
        #expect(authentications == 2)
        token.login.reset()
        try login(token, pin)
        #expect(authentications == 2)
    }

    @Test("So does a search that names nothing, with which NGINX begins a reload", arguments: [false, true])
    func nextSearch(isConfigured: Bool) throws {
        let token = try token(isConfigured: isConfigured)
        try login(token, isConfigured ? nil : reference)
        #expect(try token.find(template()).count == 2)
        try replace(by: "another", accepts: "another")
        #expect(try token.find(template(TestAttribute(CKA_LABEL, "rsa"))).count == 2)
        #expect(authentications == 1)
        // Another app may see other keys.
        backend.state.withLock { $0.keys.append(Samples.key("ec", .ec)) }
        #expect(try token.find(template()).count == 4)
        #expect(authentications == 2)
    }

    @Test("What the KMS refuses changes nothing, and is not tried again at once")
    func refused() throws {
        let token = try token()
        try login(token, reference)
        try replace(by: "wrong", accepts: "right")
        for _ in 0..<3 {
            #expect(try token.find(template()).count == 2)
            token.login.reset()
            try login(token, reference)
        }
        #expect(authentications == 2)
        // Another one is.
        try replace(by: "another", accepts: "another")
        #expect(try token.find(template()).count == 2)
        #expect(authentications == 3)
    }

    @Test("What cannot be read changes nothing")
    func unreadable() throws {
        let token = try token()
        try login(token, reference)
        try FileManager.default.removeItem(atPath: folder.path + "/api-key")
        token.login.reset()
        try login(token, reference)
        #expect(try token.find(template()).count == 2)
        #expect(authentications == 1)
        try token.logout()
        #expect(throws: CKError(CKR_PIN_INCORRECT)) { try login(token, reference) }
    }

    @Test("The slot's own credential is taken from its file after a refusal, too")
    func refusedSession() throws {
        let token = try token(isConfigured: true)
        try login(token, nil)
        try replace(by: "another", accepts: "another")
        backend.state.withLock { $0.isExpired = true }
        #expect(try token.find(template(TestAttribute(CKA_LABEL, "rsa"))).count == 2)
        #expect(authentications == 2)
    }

    @Test("A variable may name a file")
    func variable() throws {
        let variables = ["KEY": reference]
        #expect(try CredentialSource.resolve("env:KEY", for: []) { variables[$0] }.text == "right")
        #expect(throws: CredentialError.self) { try CredentialSource.resolve("env:A", for: []) { _ in "env:B" } }
    }
}
