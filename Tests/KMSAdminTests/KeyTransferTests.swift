// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSModel
import KMSSupport
import OpenSSLCrypto
import TestSupport
import Testing

private final class Destination: CopyDestination {
    let server: ScriptedKMS
    let kms: any KeyManager
    let hasCertificateObjects = true
    private(set) var imports: [(request: SobjectRequest, isSecret: Bool)] = []
    /// Runs after each import.
    var damage: () throws -> Void = {}
    var isClosed = false
    /// The result of a test operation with a symmetric key.
    var isSameKey: Bool?

    init() throws {
        server = try ScriptedKMS()
        kms = try server.client()
    }

    func object(named name: String) throws -> Sobject? { try kms.existing(name) }
    func check(_ request: SobjectRequest) {}
    func needsRevocation(_ key: Sobject) -> Bool { key.canSign }
    func revoke(_ key: Sobject) { Issue.record("no key is compromised") }

    func checkNewVersion(of key: Sobject, like original: Sobject) {}
    func test(_ body: () throws -> Bool?) throws -> Bool? { try body() }
    func matches(_ key: Sobject, value: Secret) -> Bool? { isSameKey }

    func prepare(_ request: SobjectRequest) throws {
        if isClosed { throw CommandFailure(.refused, "no permission") }
    }

    func create(_ request: SobjectRequest, value: Secret, isSecret: Bool) throws -> Sobject {
        imports.append((request, isSecret))
        try server.addKey(request.name ?? "", PrivateKey(der: value, in: TestContext.get()))
        try damage()
        return try kms.key(request.name ?? "")
    }

    func createVersion(of key: Sobject, _ request: SobjectRequest, value: Secret) throws -> Sobject {
        server.objects = []
        return try create(request, value: value, isSecret: true)
    }
}

struct KeyTransferTests {
    private let clock = ManualClock()
    private let source: ScriptedKMS
    private let destination: Destination
    private let key: PrivateKey

    init() throws {
        source = try ScriptedKMS()
        destination = try Destination()
        key = try source.addKey("www")
    }

    /// Returns a line for each object, with its status and detail.
    private func copy(_ configure: (inout KeyTransfer.Settings) -> Void = { _ in }) throws -> String {
        var settings = KeyTransfer.Settings(place: "there")
        settings.clock = { clock.time }
        configure(&settings)
        let client = try source.client()
        let selection = try CopySelection(names: ["www"], group: nil, newName: nil, from: client)
        var lines: [String] = []
        try KeyTransfer(selection, from: client, to: destination, settings).run {
            lines.append("\($0.name) \($1.status.rawValue): \($1.detail ?? "")")
        }
        return lines.joined(separator: "\n")
    }

    @Test(arguments: [true, false])
    func aCopyIsWrappedAndVerifiedAndExportableOnlyOnRequest(keepsExport: Bool) throws {
        source.change("www") { $0.deactivationDate = Timestamp(seconds: 4_000_000_000) }
        #expect(try copy { $0.keepsExport = keepsExport } == "www copied: verified by a signature")
        let (request, isSecret) = try #require(destination.imports.first)
        #expect(isSecret && request.keyOps?.values == (keepsExport ? [.sign, .export] : [.sign]))
        #expect(request.deactivationDate?.seconds == 4_000_000_000)

        #expect(try copy() == "www present: verified by a signature")
        #expect(source.changes == ["POST /crypto/v1/keys/export"])
    }

    @Test(arguments: [
        ("dry run", "would_copy"), ("disabled", "failed: it is disabled"), ("revoked", "failed: it is disabled"),
        ("not exportable", "failed: It is not exportable"), ("name taken", "failed: The destination has a different"),
        ("only the public key there", "failed: The destination has a different"),
    ])
    func nothingIsExported(situation: String, outcome: String) throws {
        switch situation {
        case "dry run": source.script("GET /sys/v1/approval_requests", text: "[]")
        case "disabled": source.change("www") { $0.enabled = false }
        case "revoked": source.change("www") { $0.state = .compromised }
        case "not exportable": source.change("www") { $0.keyOps = [.sign] }
        case "name taken": try destination.server.addKey("www")
        case "only the public key there":
            try destination.server.addKey("www", key)
            destination.server.change("www") { $0.publicOnly = true }
        default: break
        }
        #expect(try copy { $0.isDryRun = situation == "dry run" }.hasPrefix("www " + outcome))
        #expect(source.changes.isEmpty && destination.imports.isEmpty)
    }

    @Test(
        arguments: [
            ("ABC", nil, "present: same check value"), ("def", true, "failed: The destination has a different"),
            (nil, true, "present: verified by a test"), (nil, false, "failed: The destination has a different"),
            (nil, nil, "present: not verified"),
        ] as [(String?, Bool?, String)])
    func anExistingSymmetricKeyIsCompared(checkValue: String?, isSame: Bool?, outcome: String) throws {
        var object = Sobject(kid: "www", name: "www", objType: .aes, keyOps: [.encrypt, .export])
        object.kcv = "abc"
        source.objects = [object]
        object.kcv = checkValue
        destination.server.objects = [object]
        destination.isSameKey = isSame
        #expect(try copy().hasPrefix("www " + outcome))
    }

    @Test func aCopyThatSignsWronglyFails() throws {
        destination.damage = { [server = destination.server] in server.keys["www"] = try PrivateKey.p256() }
        #expect(try copy().hasPrefix("www failed: Signing with"))
    }

    @Test(arguments: [true, false])
    func aNewVersionFollowsOnlyAnEnabledOne(isEnabled: Bool) throws {
        try destination.server.addKey("www", source.addKey("old"))
        source.change("old") { $0.links?.replacement = "www" }
        source.change("www") { $0.links?.replaced = "old" }
        destination.server.change("www") { $0.enabled = isEnabled }
        #expect(try copy().hasPrefix(isEnabled ? "www copied" : "www failed: The destination has an older version"))
    }

    /// An attacker who can import into any group could otherwise supply a site's certificate.
    @Test(arguments: [("web", 2), ("other", 1)])
    func onlyACertificateOfTheKeysGroupComesAlong(group: String, count: Int) throws {
        source.addCertificate("www-cert", try key.chain())
        source.change("www-cert") { $0.groupID = group }
        #expect(try CopySelection(names: ["www"], group: nil, newName: nil, from: source.client()).items.count == count)
    }

    @Test(arguments: [(Int64(9), "copied"), (1, "skipped")])
    func aNewerCertificateAtTheDestinationStays(age: Int64, status: String) throws {
        source.addCertificate("www-cert", try key.chain(age: 5))
        destination.server.addCertificate("www-cert", try key.chain(age: age))
        try destination.server.script("POST /crypto/v1/keys/rekey", destination.server.objects[0])
        #expect(try copy().contains("www-cert " + status))
        #expect(destination.server.changes.count == (status == "copied" ? 1 : 0))
    }

    /// The public half of the transient RSA key with which the destination unwraps.
    private static let wrappingKey = """
        MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAvcp0Bhh6sJl1gCBy5JvH0ZxSKtVav8ZnrJmRxexD2PfweMeHqiPQUD6N
        Y0Ati/c4bGKrLkchipt1x1//o7cgCVbVZrXZ7EHr37OWwbiVlUBpPhtWkXpsuvXnDaQ7CdhPxB8i6pWM+0Qv+9FFCmE8tJtIdMLc
        Kynyr9Viu5AoKyws5lJM2HzXY8WfK8Wg+SFqUn58dEpLDNMpUuRmJGRc5xo0iCVuBm6Bzdlr+RX0j/dg06VyT/jFRFSi/tbi/a+o
        Ks7fVU5MUBJWD7uhD9YVCM83AvVeVFuhgtfJBGbJGSBZ55pK/JaHp5DAEDkbQl3jVHzUozJ57/D379Q3DhhTtQIDAQAB
        """

    @Test func kmsdAndDSMGetTheKeyOnlyWrapped() throws {
        let server = destination.server
        var rsa = Sobject(kid: nil, name: nil, objType: .rsa, keyOps: [.unwrapKey])
        rsa.pubKey = Data(base64Encoded: Self.wrappingKey, options: .ignoreUnknownCharacters)
        server.script("GET /sys/v1/groups", text: #"[{"group_id": "web", "name": "web"}]"#)
        server.script("GET /sys/v1/apps", text: "[]")
        try server.script("POST /crypto/v1/keys", rsa)
        try server.script("POST /crypto/v1/unwrapkey", source.objects[0])
        _ = try FortanixDestination(server.client(), group: nil)
            .create(SobjectRequest(), value: key.der(), isSecret: true)
        #expect(server.changes == ["POST /crypto/v1/keys", "POST /crypto/v1/unwrapkey", "POST /crypto/v1/unwrapkey"])
        #expect(try server.body(of: "POST /crypto/v1/keys", as: SobjectRequest.self).transient == true)
    }

    // MARK: Approval

    /// Exports now need approval, and one request for seven days exists.
    private func requireApproval(_ status: String, purpose: String = "not exportable") throws {
        let expiry = try Output.compact(Timestamp(seconds: clock.time.seconds + 7 * day))
        let old = #"""
            [{"request_id": "old", "status": "\#(status)", "operation": "/crypto/v1/keys/export", "expiry": \#(expiry),
              "body": {"kid": "www"}, "description": "kmsctl key copy to there, as \"www\", \#(purpose)"}]
            """#
        let new = #"{"request_id": "new", "status": "PENDING", "operation": "", "expiry": "20990101T000000Z"}"#
        source.script("POST /crypto/v1/keys/export", status: 403, text: "This operation requires approval")
        source.script("GET /sys/v1/approval_requests", text: old)
        source.script("POST /sys/v1/approval_requests", status: 201, text: new)
        var delivered = source.objects[0]
        delivered.value = try key.der().withBytes { Data($0) }
        try source.script("POST /sys/v1/approval_requests/old/result", ["body": delivered])
        source.script("DELETE /sys/v1/approval_requests/old")
    }

    @Test(arguments: [
        ("PENDING", 6, "pending request old"), ("PENDING", 7, "created request new"), ("DENIED", 6, "was denied"),
        ("DENIED", 7, "created request new"), ("APPROVED", 6, "copied"), ("APPROVED", 7, "created request new"),
    ])
    func anApprovalRequestCountsUntilItExpires(status: String, days: Int, expected: String) throws {
        try requireApproval(status)
        clock.advance(days: days)
        #expect(try copy().contains(expected))
        // A KMS may keep the key with a used request.
        #expect(source.changes.contains("DELETE /sys/v1/approval_requests/old") == (expected == "copied"))
    }

    @Test(arguments: [("exportable", false, "created request new"), ("not exportable", true, "No permission")])
    func anApprovalIsNotSpentOnAnotherCopyOrAClosedDestination(purpose: String, isClosed: Bool, expected: String) throws
    {
        try requireApproval("APPROVED", purpose: purpose)
        destination.isClosed = isClosed
        #expect(try copy().contains(expected))
        #expect(!source.changes.contains("POST /sys/v1/approval_requests/old/result"))
    }
}
