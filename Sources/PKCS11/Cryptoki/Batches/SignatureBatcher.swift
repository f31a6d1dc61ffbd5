// SPDX-License-Identifier: Apache-2.0
internal import CTaskScheduler
internal import KMSBackend
internal import KMSClient
internal import KMSSupport

/// Groups the signatures of a slot that wait at the same time.
///
/// Only tasks use it. They share one thread and switch only when they wait, so it needs no lock.
final class SignatureBatcher: @unchecked Sendable {
    private struct Lane: Hashable {
        let group: BatchGroup
        let allowsRetries: Bool
        let isHedge: Bool
    }

    private struct State {
        let generation: UInt64 = Gate.generation
        /// The batches that still accept items.
        var open: [Lane: SignatureBatch] = [:]
        var signaturesInProgress: Int = 0
        /// On the clock of `Deadline.now`.
        var lastSent: UInt64 = 0
        /// The nanoseconds that the last request took.
        var latency: UInt64 = 0
        /// When to try batches again, after the KMS has refused one.
        var refusedUntil: Deadline?

        var isRefused: Bool { refusedUntil?.isOver == false }
    }

    /// With more signatures in progress, the slot is busy. It then sends only so many requests for each round trip.
    private static var requestsPerRoundTrip: Int { 8 }
    private static var maxDelayNanoseconds: UInt64 { 10_000_000 }

    private let backend: any Backend
    /// The cast searches all of the module's conformances, so a program without tasks skips it.
    private lazy var signer: (any BatchSigner)? = backend as? any BatchSigner
    private let label: String
    @exclusivity(unchecked) private var state: State = State()

    /// Returns nil if the slot's settings turn batches off.
    init?(_ backend: any Backend, _ settings: Configuration.Slot) {
        guard settings.batchesSignatures else { return nil }
        (self.backend, label) = (backend, settings.label)
    }

    /// - Parameter isValid: verifies a signature of this request.
    func sign(
        _ request: SignatureRequest, keyBits: Int, deadline: Deadline, isValid: ([UInt8]) -> Bool
    ) throws(BackendError) -> [UInt8] {
        if state.generation != Gate.generation { state = State() }
        guard let signer, !state.isRefused, !deadline.isOver,
            let group = signer.batchGroup(of: request, keyBits: keyBits)
        else {
            return try backend.sign(request, deadline: deadline)
        }
        state.signaturesInProgress += 1
        defer { state.signaturesInProgress -= 1 }
        let item = SignatureBatch.Item(request, deadline: deadline)
        let lane = Lane(group: group, allowsRetries: deadline.allowsRetries, isHedge: deadline.hedgeDelay > 0)
        let sent = submit(item, to: lane, of: signer)
        defer { if let sent { state.latency = Deadline.now &- sent } }
        switch item.wait() {
        case .result(let result): return try result.get()
        case .unverified(let signature):
            return isValid(signature) ? signature : try backend.sign(request, deadline: deadline)
        case .single(let refusal):
            let signature = try backend.sign(request, deadline: deadline)
            if let refusal, !state.isRefused { noteRefusal(refusal) }
            return signature
        }
    }

    private func noteRefusal(_ refusal: BackendError) {
        let line: String =
            "slot \"\(label)\" now sends each signature alone, because its KMS refuses batches"
            + " (\(refusal.message)); allow them in the policy or proxy, or set batch_signatures = false"
        if state.refusedUntil == nil { Log.warning(line) } else { Log.info(line) }
        state.refusedUntil = Deadline(milliseconds: 60_000)
    }

    /// Adds the item to the open batch. If there is none, it opens and sends one, and returns when the request began.
    private func submit(_ item: SignatureBatch.Item, to lane: Lane, of signer: any BatchSigner) -> UInt64? {
        if let batch = state.open[lane] {
            batch.items.append(item)
            if batch.items.count >= lane.group.limit {
                state.open[lane] = nil
                task_wake(batch.items.first?.task)
            }
            return nil
        }
        let batch = SignatureBatch(item)
        state.open[lane] = batch
        // Even without a delay, the tasks that are already queued run first.
        _ = Gate.wait(for: nil, count: 0, milliseconds: min(delay, item.deadline.remaining / 2))
        if state.open[lane] === batch { state.open[lane] = nil }
        let now = Deadline.now
        state.lastSent = now
        batch.send(with: signer, deadline: item.deadline)
        return now
    }

    /// The milliseconds for which a new batch stays open.
    private var delay: Int {
        guard state.signaturesInProgress > Self.requestsPerRoundTrip else { return 0 }
        let interval = min(state.latency / UInt64(Self.requestsPerRoundTrip), Self.maxDelayNanoseconds)
        return Int((interval - min(interval, Deadline.now &- state.lastSent)) / 1_000_000)
    }
}
