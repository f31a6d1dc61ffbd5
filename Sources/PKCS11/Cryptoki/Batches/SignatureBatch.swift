// SPDX-License-Identifier: Apache-2.0
internal import CTaskScheduler
internal import KMSBackend
internal import KMSSupport

/// The signatures of one request. The task of the first item sends it, and the other tasks wait.
final class SignatureBatch {
    enum Outcome {
        case result(Result<[UInt8], BackendError>)
        /// Only its position in the response says that the signature belongs to this item.
        case unverified([UInt8])
        /// The item needs a request of its own. The error says why the KMS refused the whole batch.
        case single(refusal: BackendError?)
    }

    final class Item {
        let request: SignatureRequest
        let deadline: Deadline
        /// Valid until the item has an outcome.
        let task: UnsafeMutableRawPointer? = task_self()
        private(set) var outcome: Outcome?

        init(_ request: SignatureRequest, deadline: Deadline) { (self.request, self.deadline) = (request, deadline) }

        /// The first outcome counts.
        func finish(_ outcome: Outcome) {
            guard self.outcome == nil else { return }
            self.outcome = outcome
            task_wake(task)
        }

        func wait() -> Outcome {
            while true {
                if let outcome { return outcome }
                let remaining = deadline.remaining
                if remaining > 0 {
                    _ = Gate.wait(for: nil, count: 0, milliseconds: remaining)
                } else {
                    finish(
                        .result(.failure(BackendError(.timedOut, "sign: the KMS did not respond to a batch in time"))))
                }
            }
        }
    }

    /// An item whose deadline is this much later than the batch's gets another attempt after an outage.
    private static var spareMilliseconds: Int { 250 }

    var items: [Item]

    init(_ first: Item) { items = [first] }

    /// Gives every item an outcome.
    func send(with signer: any BatchSigner, deadline: Deadline) {
        for item in items where item.outcome == nil && task_has_been_cancelled(item.task) {
            item.finish(.result(.failure(BackendError(.cancelled, "the program cancelled the signature"))))
        }
        items.removeAll { $0.outcome != nil }
        var refusal: BackendError?
        do {
            if items.count > 1 { assign(try signer.sign(batch: items.map(\.request), deadline: deadline)) }
        } catch {
            switch error.kind {
            // The other items still need their signatures.
            case _ where deadline.isAbandoned || task_is_cancelled(): break
            case .unavailable, .timedOut, .throttled:
                for item in items where item.deadline.remaining - deadline.remaining < Self.spareMilliseconds {
                    item.finish(.result(.failure(error)))
                }
            case .unauthenticated, .noMemory: break
            default: refusal = error
            }
        }
        for item in items { item.finish(.single(refusal: refusal)) }
    }

    private func assign(_ results: [BatchItemResult]) {
        var claims = [Int](repeating: 0, count: items.count)
        for case let index? in results.lazy.map(\.index) where items.indices.contains(index) { claims[index] += 1 }
        for (position, received) in results.enumerated() {
            if let index = received.index {
                guard items.indices.contains(index), claims[index] == 1, let result = received.result else { continue }
                items[index].finish(.result(result))
            } else if position < items.count, case .success(let signature) = received.result {
                items[position].finish(.unverified(signature))
            }
        }
    }
}
