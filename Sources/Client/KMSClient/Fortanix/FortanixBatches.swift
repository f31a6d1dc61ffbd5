// SPDX-License-Identifier: Apache-2.0
internal import FortanixAPI
package import KMSBackend
internal import KMSModel
package import KMSSupport
internal import KMSTransport

extension FortanixDSM: BatchSigner {
    /// The KMS refuses a whole batch for one malformed item. So only digests of the right length join one.
    package func batchGroup(of request: SignatureRequest, keyBits: Int) -> BatchGroup? {
        guard request.key.kind == .stored, case .standard(let algorithm) = request.scheme,
            algorithm.hash?.length == request.input.count
        else { return nil }
        return BatchGroup(keyBits: keyBits)
    }

    package func sign(batch requests: [SignatureRequest], deadline: Deadline) throws(BackendError) -> [BatchItemResult]
    {
        var call = KMSCall(path: "/crypto/v1/keys/batch/sign", doing: "sign")
        let items = try requests.map { request throws(BackendError) in
            try fields(request.input, request.algorithm(), request.key, &call).finish()
        }
        let received = try session.call(
            call, json: JSONText.array(items),
            plain: { ReceivedBatchItem.list(plain: $0, expecting: requests.first?.key.text) },
            deadline: deadline)
        return received.enumerated().map { position, item in
            let index = item.index ?? position
            return BatchItemResult(
                index: item.index,
                result: requests.indices.contains(index) ? result(of: item, requests[index].key) : nil)
        }
    }

    private func result(of item: ReceivedBatchItem, _ key: KeyID) -> Result<[UInt8], BackendError>? {
        guard let message = item.error else {
            guard item.status == 200, let body = item.body, !body.bytes.isEmpty,
                (try? key.check(body.kid, doing: "sign")) != nil
            else { return nil }
            return .success(body.bytes)
        }
        // After any other failure, a single request can log in again, retry, or ask another node.
        let response = HTTPResponse(status: item.status, contentType: "text/plain", body: Array(message.utf8))
        guard [400, 403].contains(item.status), !session.dialect.isSessionLost(response) else { return nil }
        return .failure(BackendError(response, session.dialect, doing: "sign"))
    }
}
