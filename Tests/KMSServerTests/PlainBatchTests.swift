// SPDX-License-Identifier: Apache-2.0
import FortanixAPI
import FoundationEssentials
import KMSServer
import Testing

@Suite("The plain readers of batches")
struct PlainBatchTests {
    /// Every text with one byte removed, replaced or inserted.
    private func variants(_ text: String) -> [[UInt8]] {
        let bytes = Array(text.utf8)
        let insertions: [[UInt8]] = [[]] + #"[]{},:"\ 019-.eA="#.utf8.map { [$0] }
        return bytes.indices.flatMap { index in
            insertions.flatMap { new in [0, 1].map { Array(bytes[..<index]) + new + Array(bytes[(index + $0)...]) } }
        }
    }

    @Test("the route of one key leaves batches to their own route")
    func routes() {
        let route = QuickRoutes.Route("/crypto/v1/keys/:kid/sign") { _ in nil }
        #expect(route.matches("/crypto/v1/keys/\(UUID().uuidString)/sign"))
        #expect(!route.matches("/crypto/v1/keys/batch/sign"))
    }

    @Test("a response is read as the decoder reads it, or not at all")
    func responses() throws {
        let item = #"{"status":200,"index":1000,"body":{"kid":"k","signature":"AAEC"}}"#
        var count = 0
        for text in variants("[\(item),\(item.replacing("1000", with: "0"))]") {
            guard let plain = ReceivedBatchItem.list(plain: text) else { continue }
            #expect(try "\(plain)" == "\(JSONDecoder().decode([ReceivedBatchItem].self, from: Data(text)))")
            count += 1
        }
        #expect(count > 100)
    }

    @Test("so is a request")
    func requests() throws {
        let item = #"{"hash":"AAEC","hash_alg":"SHA256","key":{"kid":"k"}}"#
        var count = 0
        for text in variants("[\(item),\(item)]") {
            guard let plain = text.withUnsafeBufferPointer(SignRequest.list) else { continue }
            let decoded = try JSONDecoder().decode([SignRequest].self, from: Data(text))
            #expect(plain.map(\.hash) == decoded.map(\.hash) && plain.map(\.key) == decoded.map(\.key))
            count += 1
        }
        #expect(count > 100)
    }
}
