// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import KMSAdmin
import KMSChains
import KMSModel
import KMSTransport
import OpenSSLCrypto
import TestSupport
import Testing

struct AdminClientTests {
    private let kms: ScriptedKMS
    private let client: AdminClient

    init() throws {
        kms = try ScriptedKMS()
        client = try kms.client()
    }

    private static let statuses: [(Int, CommandFailure.Code)] = [
        (302, .refused), (400, .refused), (401, .unauthenticated), (403, .refused), (404, .notFound),
        (429, .unreachable), (500, .unreachable), (503, .unreachable), (507, .unreachable),
    ]

    @Test(arguments: statuses)
    func aRefusalHasItsExitCodeAndNoControlCharacter(status: Int, code: CommandFailure.Code) {
        kms.script("DELETE /a", status: status, text: "no\u{1B}[2J")
        let failure = #expect(throws: CommandFailure.self) { try client.send(.delete, "/a", doing: "deleting") }
        let message = status == 401 ? "the session has expired or was terminated" : "deleting: no [2J (HTTP \(status))"
        #expect(failure?.code == code && failure?.message == message)
    }

    @Test func anOutageDoesNotMakeANameFree() {
        kms.script("POST /crypto/v1/keys/info", status: 503)
        expect(refusal: "HTTP 503") { try client.existing("www") }
    }

    @Test func aChangeIsNeverRetried() {
        for method in [.get, .post, .put, .patch, .delete] as [HTTPRequest.Method] {
            try? client.send(method, "/a", doing: "")
        }
        #expect(kms.requests.map(\.isRepeatable) == [true, false, false, false, false])
    }

    @Test func aListHasAllPages() throws {
        let groups = (0...1_000).map { #"{"group_id": "\#($0)", "name": ""}"# }
        for page in [groups[..<1_000], groups[1_000...]] {
            kms.script("GET /sys/v1/groups", text: "[" + page.joined(separator: ",") + "]")
        }
        #expect(try client.all(GroupResponse.self).count == 1_001)
    }

    @Test func aTestSignatureIsVerified() throws {
        try kms.addKey("www")
        #expect(try client.testSignature(with: client.signingKey("www")))
        kms.keys["www"] = try PrivateKey.p256()
        expect(refusal: "signing with \"www\"") { try client.testSignature(with: client.signingKey("www")) }
        kms.change("www") { $0.state = .compromised }
        expect(refusal: "disabled or not active") { try client.signingKey("www") }
    }

    @Test func aRotationCanDropExport() throws {
        try kms.addKey("www")
        try kms.script("POST /crypto/v1/keys/rekey", kms.objects[0])
        _ = try client.rotate(key: "www", to: nil, keepsExport: false)
        let request = try kms.body(of: "POST /crypto/v1/keys/rekey", as: RekeyRequest.self)
        #expect(request.object.keyOps?.values == [.sign] && request.deactivateRotatedKey == nil)
    }

    @Test func aFailedImportTakesItsCertificateBack() throws {
        kms.addCertificate("www-cert", try PrivateKey.p256().chain())
        try kms.script("PUT /crypto/v1/keys", kms.objects[0])
        kms.script("PUT /crypto/v1/keys", status: 409)
        expect(refusal: "HTTP 409") { try client.create(SobjectRequest(), with: SobjectRequest()) }
        #expect(kms.changes.last == "DELETE /crypto/v1/keys/www-cert")
    }

    @Test(arguments: [true, false])
    func aCertificateReplacesOnlyACertificateAndDeactivatesIt(isKmsd: Bool) throws {
        let kms = try ScriptedKMS(isKmsd: isKmsd)
        let chain = try kms.addKey("www").chain()
        kms.addCertificate("www-cert", chain)
        try kms.script("POST /crypto/v1/keys/rekey", kms.objects[1])
        kms.script("POST /crypto/v1/keys/www-cert/revoke")
        var request = chain.material()
        request.name = "www"
        expect(refusal: "is not a certificate") { try kms.client().store(certificate: request, replacing: true) }
        #expect(kms.changes.isEmpty)

        request.name = "www-cert"
        _ = try kms.client().store(certificate: request, replacing: true)
        let isAtomic = try kms.body(of: "POST /crypto/v1/keys/rekey", as: RekeyRequest.self).deactivateRotatedKey
        #expect(isKmsd ? isAtomic == true : kms.changes.last == "POST /crypto/v1/keys/www-cert/revoke")
    }

    @Test(arguments: [true, false]) func anAppLogsInAgainOnceAtTheNodeThatHasLostItsSession(isKeyValid: Bool) throws {
        let login = "POST /sys/v1/session/auth"
        func session(_ token: String) -> String {
            #"{"token_type":"Bearer","expires_in":600,"access_token":"\#(token)","entity_id":"app"}"#
        }
        kms.script(login, text: session("first"))
        kms.script(login, status: isKeyValid ? 200 : 401, text: session("second"))
        for status in [401, 204, 401] { kms.script("DELETE /a", status: status) }
        let app = try kms.appClient()
        #expect(((try? app.send(.delete, "/a", doing: "")) != nil) == isKeyValid)
        #expect(kms.changes == [login, "DELETE /a", login] + (isKeyValid ? ["DELETE /a"] : []))
        #expect(kms.requests.dropFirst(2).allSatisfy { $0.node == 0 })
        guard isKeyValid else { return }
        #expect(kms.requests.last?.authorization?.text == "Bearer second")
        #expect(throws: CommandFailure.self) { try app.send(.delete, "/a", doing: "") }
        #expect(kms.changes.count(where: { $0 == login }) == 3)
    }

    @Test func aRetirementSetsOnlyTheEndDateOfOneVersion() throws {
        try kms.addKey("old")
        kms.script("PATCH /crypto/v1/keys/old")
        try client.retire(client.key("old"), at: 2_000_000_000)
        let change = try kms.body(of: "PATCH /crypto/v1/keys/old", as: SobjectRequest.self)
        #expect(kms.changes.count == 1 && change.deactivationDate?.seconds == 2_000_000_000)
    }

    @Test func aChainFindsItsOwnVersionOrNone() throws {
        let chain = try kms.addKey("old").chain()
        try kms.addKey("www", replacing: "old")
        #expect(try client.key(for: chain, ofSite: "www").key.kid == "old")
        expect(refusal: "has no version for serial") { try client.key(for: PrivateKey.p256().chain(), ofSite: "www") }
    }

    @Test func aRevokedChainIsNotCurrent() throws {
        kms.addCertificate("www-cert", try kms.addKey("www").chain())
        expect(refusal: nil) { try ChainStore(file: nil).current("www", client) }
        kms.change("www-cert") { $0.state = .deactivated }
        expect(refusal: "no active certificate") { try ChainStore(file: nil).current("www", client) }
    }
}
