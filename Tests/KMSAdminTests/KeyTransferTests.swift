// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import KMSAdmin
import KMSModel
import KMSSupport
import KMSTransport
import TestSupport
import Testing

/// A source whose exports need approval. It has one request for the key.
private final class GuardedSource: HTTPTransport {
    let counters = Counters()
    private let key: String
    private let request: String

    init(_ key: Sobject, status: String, expiry: Timestamp) throws {
        self.key = String(decoding: try JSONEncoder().encode(key), as: UTF8.self)
        request = #"""
            {"request_id": "old", "status": "\#(status)", "operation": "/crypto/v1/keys/export", "body": {"kid": "0"},
             "description": "kmsctl key copy to there, as \"www\", not exportable",
             "expiry": \#(String(decoding: try JSONEncoder().encode(expiry), as: UTF8.self))}
            """#
    }

    func perform(_ call: HTTPRequest, deadline: Deadline) -> HTTPResponse {
        let (status, body): (Int, String) =
            switch (call.method, String(call.path.prefix { $0 != "?" })) {
            case (.get, "/crypto/v1/keys"): (200, "[]")
            case (.post, "/crypto/v1/keys/info"): (200, key)
            case (.get, "/sys/v1/approval_requests"): (200, "[\(request)]")
            case (.post, "/sys/v1/approval_requests"):
                (201, #"{"request_id": "new", "status": "PENDING", "operation": "", "expiry": "20990101T000000Z"}"#)
            default: (403, "This operation requires approval")
            }
        return HTTPResponse(status: status, contentType: "application/json", body: Array(body.utf8))
    }
}

private final class EmptyDestination: CopyDestination {
    func checkNewVersion(of key: Sobject) {}
    func createVersion(of key: Sobject, _ request: SobjectRequest, value: Secret) -> Sobject { key }
    let kms: any KeyManager
    let hasCertificateObjects = true

    init() throws { kms = try MemoryKMS() }

    func object(named name: String) -> Sobject? { nil }
    func check(_ request: SobjectRequest) {}
    func prepare(_ request: SobjectRequest) {}
    func test(_ body: () throws -> Bool?) throws -> Bool? { try body() }
    func create(_ request: SobjectRequest, value: Secret, isSecret: Bool) throws -> Sobject { try kms.create(request) }
    func matches(_ key: Sobject, value: Secret) -> Bool? { nil }
}

struct KeyTransferTests {
    @Test(arguments: [("PENDING", 6, "old"), ("PENDING", 7, "new"), ("DENIED", 6, "failed"), ("DENIED", 7, "new")])
    func anApprovalRequestCountsUntilItExpires(status: String, days: Int, expected: String) throws {
        let clock = ManualClock()
        let transport = try GuardedSource(
            MemoryKMS().key("www"), status: status, expiry: Timestamp(seconds: clock.time.seconds + 7 * day))
        let options = try ConnectionOptions.parse(["--endpoint", "https://kms.example.com", "--json"])
        let source = try AdminClient(options.target(for: .login), options: options, transport: transport)
        var settings = KeyTransfer.Settings(place: "there")
        settings.clock = { clock.time }
        clock.advance(days: days)

        let selection = try CopySelection(names: ["www"], group: nil, newName: nil, from: source, now: clock.time)
        var results: [String] = []
        try KeyTransfer(selection, from: source, to: EmptyDestination(), settings).run {
            results.append($1.requestID ?? $1.status.rawValue)
        }
        #expect(results == [expected])
    }
}
