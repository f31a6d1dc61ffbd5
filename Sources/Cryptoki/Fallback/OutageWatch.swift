// SPDX-License-Identifier: Apache-2.0
internal import CTaskScheduler
internal import KMSBackend
internal import KMSSupport
internal import OpenSSLCrypto
internal import Synchronization

/// Knows whether a slot's KMS is down. A background task repeats the failed request, so no caller waits to find out.
final class OutageWatch: Sendable {
    /// Returns whether the KMS has served or refused the request.
    typealias Probe = @Sendable () -> Bool

    private struct Outage {
        let cause: String
        let probe: Probe
        /// Without a task, the outage is believed only until then. A server's master process starts no task.
        let expiry: Deadline
        /// The fork generation whose task probes.
        var prober: UInt64?
    }

    private let slot: String
    private let fallback: String
    private let timeoutMilliseconds: Int
    private let outage: Locked<Outage?> = Locked(nil)
    /// Whether `outage` has a value. Every signature reads it.
    private let hasOutage: Atomic<Bool> = Atomic(false)

    private static var pauseMilliseconds: Int { 250 }

    init(slot: String, fallback: String, timeoutMilliseconds: Int) {
        (self.slot, self.fallback, self.timeoutMilliseconds) = (slot, fallback, timeoutMilliseconds)
    }

    func begin(_ cause: String, probe: @escaping Probe) {
        outage.withLock { outage in
            guard outage?.prober != Gate.generation else { return }
            outage = Outage(cause: cause, probe: probe, expiry: Deadline(milliseconds: 2_000))
            hasOutage.store(true, ordering: .relaxed)
        }
    }

    /// Whether signatures go to the fallback now. The first such answer starts the probes.
    func isDown() -> Bool {
        guard hasOutage.load(ordering: .relaxed) else { return false }
        var cause: String?
        let isDown = outage.withLock { outage in
            guard let current = outage, current.prober != Gate.generation else { return outage != nil }
            if current.expiry.isOver { clear(&outage) }
            outage?.prober = Gate.generation
            cause = outage?.cause
            return outage != nil
        }
        if let cause {
            Log.warning("slot \"\(slot)\" switches to its fallback \"\(fallback)\": \(cause)")
            // A token lives as long as the process.
            if task_begin(runProbes, Unmanaged.passUnretained(self).toOpaque(), 0, {}) != 0 { outage.withLock(clear) }
        }
        return isDown
    }

    private func clear(_ outage: inout Outage?) {
        outage = nil
        hasOutage.store(false, ordering: .relaxed)
    }

    fileprivate func probeUntilUp() {
        // In a program that allows no thread, each signature asks the KMS first.
        defer { outage.withLock(clear) }
        guard Gate.isTask, let probe = outage.withLock({ $0?.probe }) else { return }
        var pause = Self.pauseMilliseconds
        while true {
            Gate.pause(milliseconds: pause)
            guard LibraryContext.canBeUsed else { return }
            let limit = Deadline(milliseconds: timeoutMilliseconds)
            let hasResponded = probe()
            if hasResponded, !limit.isOver {
                return Log.warning("slot \"\(slot)\" is back, and no longer uses its fallback")
            }
            // A late response may mark the end of a hang.
            pause = hasResponded ? 0 : Self.pauseMilliseconds
        }
    }
}

private func runProbes(_ watch: UnsafeMutableRawPointer?) {
    if let watch { Gate.inside { Unmanaged<OutageWatch>.fromOpaque(watch).takeUnretainedValue().probeUntilUp() } }
}
