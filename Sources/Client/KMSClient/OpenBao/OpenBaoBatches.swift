// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSModel
package import KMSSupport

extension OpenBaoTransit: BatchSigner {
    private struct Batch: Decodable {
        struct Item: Decodable {
            let signature: String?
            let reference: String?
        }

        let items: [Item]

        private enum CodingKeys: String, CodingKey { case items = "batch_results" }
    }

    /// Transit computes a batch on one core, which costs RSA more than the saved requests gain.
    package func batchGroup(of request: SignatureRequest, keyBits: Int) -> BatchGroup? {
        guard case .standard(.ecdsa) = request.scheme else { return nil }
        return BatchGroup(key: request.key, keyBits: keyBits)
    }

    package func sign(batch requests: [SignatureRequest], deadline: Deadline) throws(BackendError) -> [BatchItemResult]
    {
        guard let key = requests.first?.key else { return [] }
        let id = try OpenBaoKeyID(key, doing: "sign")
        let items = requests.enumerated().map { index, request in
            var item = JSONText()
            item.add("input", base64: request.input)
            item.add("reference", String(index))
            return item
        }
        var body = JSONText()
        body.add("marshaling_algorithm", "asn1")
        body.add("prehashed", raw: Array("true".utf8))
        body.add("key_version", id.version)
        body.add("batch_input", items)
        // An item's error has no status, so a single request must classify it.
        return try call("sign/\(id.name)", body, as: Batch.self, doing: "sign", deadline: deadline).items.map { item in
            BatchItemResult(
                index: item.reference.flatMap { Int($0) },
                result: (try? id.result(item.signature, doing: "sign")).map { .success($0) })
        }
    }
}
