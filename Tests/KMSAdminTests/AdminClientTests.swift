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
        _ = try client.rotateWithoutExport(key: "www")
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

    /// The two certificates are for the old or the new version of the key.
    @Test(arguments: [("old", "www", true), ("old", "old", false), ("www", "www", false), ("www", "old", false)])
    func onlyAVersionThatIsNoLongerServedIsRetired(previous: String, current: String, isRetired: Bool) throws {
        let keys = try ["old": kms.addKey("old"), "www": kms.addKey("www", replacing: "old")]
        let chains = try [previous, current].compactMap { try keys[$0]?.chain() }
        kms.addCertificate("old-cert", chains[0])
        kms.addCertificate("www-cert", chains[1], replacing: "old-cert")
        kms.script("PATCH /crypto/v1/keys/old")
        try client.retireVersions(ofKey: "www", grace: 30 * day)
        #expect(kms.changes.count == (isRetired ? 1 : 0))
        guard isRetired else { return }
        let change = try kms.body(of: "PATCH /crypto/v1/keys/old", as: SobjectRequest.self)
        #expect(change.deactivationDate?.seconds == chains[0].expiry + 30 * day)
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
