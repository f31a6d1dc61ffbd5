// SPDX-License-Identifier: Apache-2.0
package import KMSSupport

/// A backend that can send several signatures in one request.
package protocol BatchSigner: Sendable {
    /// The batches that a request can join; nil if it must go alone.
    func batchGroup(of request: SignatureRequest, keyBits: Int) -> BatchGroup?

    /// Sends requests of one group. The results are in the order of the response, and need not be complete.
    func sign(batch requests: [SignatureRequest], deadline: Deadline) throws(BackendError) -> [BatchItemResult]
}

/// Requests with equal groups can share a batch.
package struct BatchGroup: Hashable, Sendable {
    /// Set if a batch can use only one key.
    package let key: KeyID?
    package let limit: Int

    /// A KMS may compute a batch on one core, so the batches of slow keys stay small.
    package init(key: KeyID? = nil, keyBits: Int) { (self.key, limit) = (key, keyBits <= 256 ? 64 : 8) }
}

package struct BatchItemResult: Sendable {
    /// The position of the request, if the response states it.
    package let index: Int?
    /// nil if only a single request can tell the result.
    package let result: Result<[UInt8], BackendError>?

    package init(index: Int?, result: Result<[UInt8], BackendError>?) { (self.index, self.result) = (index, result) }
}
