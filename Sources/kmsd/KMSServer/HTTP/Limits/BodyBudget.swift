internal import Hummingbird
internal import KMSStore
internal import KMSSupport

/// The memory for all long bodies together, from the moment when a client is asked for one until its request is answered.
struct BodyBudget: Sendable {
    /// In bytes.
    let limit: Int
    let metrics: Metrics

    /// What one request takes of it.
    final class Share: Sendable {
        private let budget: BodyBudget
        private let size: Int
        private let isTaken = Locked(false)

        fileprivate init(_ budget: BodyBudget, _ size: Int) {
            self.budget = budget
            self.size = size
        }

        /// - Throws: 503 when others have taken too much.
        func take() throws(KMSError) {
            guard budget.metrics.bodyBytes.add(size) <= budget.limit else {
                budget.metrics.bodyBytes.add(-size)
                budget.metrics.requestsRefused.add()
                throw KMSError(
                    .serviceUnavailable,
                    "The server has reached its limit of \(budget.limit) bytes of request bodies; try again soon")
            }
            isTaken.withLock { $0 = true }
        }

        func giveBack() { if isTaken.withLock({ $0 }) { budget.metrics.bodyBytes.add(-size) } }
    }

    /// A body that comes in chunks takes as much as it may have.
    func share(of request: Request) -> Share { Share(self, min(request.head.bodyLength ?? .max, request.bodyLimit)) }
}
