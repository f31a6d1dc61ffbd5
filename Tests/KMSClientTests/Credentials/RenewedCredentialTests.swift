// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSClient
import KMSModel
import KMSSupport
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

/// A credential file that changes while a program runs, shown with tokens of OpenBao.
struct RenewedCredentialTests {
    private let kms: Transcript
    private let credential: RenewedCredential
    private let reference: Secret

    init() throws {
        kms = try Transcript()
        credential = RenewedCredential(try kms.backend(Transcript.openBaoSlot))
        reference = Secret("file:" + (try kms.folder.write("old", to: "token")))
        for token in ["old", "new"] {
            kms.names[token] = "GET /v1/auth/token/lookup-self [Authorization: Bearer \(token); X-Vault-Request: true]"
        }
        kms.names["valid"] = #"200 {"data":{}}"#
        kms.names["invalid"] = #"403 {"errors":["permission denied"]}"#
    }

    private func logIn() throws { try credential.authenticate(Secret("old"), from: reference, deadline: soon) }

    @Test func aReloadFailsForAnUnusableFileAndKeepsTheOldCredential() throws {
        let reload = { try credential.reload(soon) }
        try kms.expect("$old -> $valid", logIn)
        try kms.expect("", reload)
        try kms.folder.write("new", to: "token", mode: 0o644)
        kms.expect("", fails: .unauthenticated, "chmod 600", reload)
        try kms.folder.write("new", to: "token")
        kms.expect("$new -> $invalid", fails: .unauthenticated, "is wrong", reload)
        #expect(credential.equals(Secret("old")))
        try kms.expect("$new -> $valid", reload)
        #expect(credential.equals(Secret("new")))
    }

    @Test func onlyARefusalOfTheOldCredentialTriesTheNewOne() throws {
        try kms.expect("$old -> $valid", logIn)
        try kms.folder.write("new", to: "token")
        try kms.expect("", returns: false) { try credential.isReplaced(after: BackendError(.forbidden, ""), soon) }
        try kms.expect("$new -> $valid", returns: true) {
            try credential.isReplaced(after: BackendError(.unauthenticated, ""), soon)
        }
    }

    @Test func aWorkerInheritsACredentialThatAnOutageLeftUnverified() throws {
        try kms.folder.write("", to: "token")
        kms.expect("$old -> $invalid", fails: .unauthenticated, "is wrong", logIn)
        #expect(throws: CredentialError.self) { try credential.resolve(reference) }
        kms.expect("$old -> down", fails: .unavailable, "no connection", logIn)
        #expect(try credential.resolve(reference).text == "old")
        #expect(throws: CredentialError.self) { try credential.resolve(Secret(reference.text + "2")) }
        credential.forget()
        #expect(throws: CredentialError.self) { try credential.resolve(reference) }
    }
}
