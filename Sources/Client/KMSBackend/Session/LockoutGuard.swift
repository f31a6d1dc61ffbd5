// SPDX-License-Identifier: Apache-2.0
internal import Glibc
package import KMSSupport
internal import Synchronization

/// Keeps all processes of a server together below a KMS's limit of failed logins.
///
/// OpenBao and Vault lock a role after five failures, unless 15 minutes pass between two. The state is in memory that
/// forked workers share. It has no lock, because a worker can be killed at any time.
package final class LockoutGuard: @unchecked Sendable {
    /// The history of one credential. All zero is its initial state, and the times are those of `Deadline.now`.
    private struct Record: ~Copyable {
        let tag: Atomic<Int>
        let refusals: Atomic<Int>
        let pausedUntil: Atomic<UInt64>
        /// Only one login is in progress, because any of them can be refused.
        let claimedUntil: Atomic<UInt64>
    }

    private static var recordCount: Int { 64 }
    private static var second: UInt64 { 1_000_000_000 }

    private let records: UnsafeMutablePointer<Record>
    private let lastRefusal: Locked<BackendError?> = Locked(nil)

    /// Returns nil without memory.
    package init?() {
        let size: Int = Self.recordCount * MemoryLayout<Record>.stride
        guard let memory = mmap(nil, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0),
            memory != UnsafeMutableRawPointer(bitPattern: -1)
        else { return nil }
        records = memory.bindMemory(to: Record.self, capacity: Self.recordCount)
    }

    deinit { munmap(records, Self.recordCount * MemoryLayout<Record>.stride) }

    /// Runs a login, unless the KMS has recently refused this credential.
    package func run<Result>(
        _ credential: Secret, deadline: Deadline, _ logIn: () throws(BackendError) -> Result
    ) throws(BackendError) -> Result {
        let record: UnsafeMutablePointer<Record> = record(of: credential)
        let claim: UInt64 = try awaitTurn(record, deadline)
        defer {
            _ = record.pointee.claimedUntil.compareExchange(
                expected: claim, desired: 0, ordering: .sequentiallyConsistent)
        }
        do {
            let result: Result = try logIn()
            record.pointee.refusals.store(0, ordering: .relaxed)
            return result
        } catch {
            guard error.kind == .unauthenticated else { throw error }
            let refusals: Int = record.pointee.refusals.wrappingAdd(1, ordering: .relaxed).newValue
            let pause: UInt64 = Self.pauseSeconds(afterRefusals: refusals) * Self.second
            record.pointee.pausedUntil.store(Deadline.now &+ pause, ordering: .sequentiallyConsistent)
            lastRefusal.withLock { $0 = error }
            throw error
        }
    }

    /// Allows one more attempt with each credential, because an operator may have repaired the role.
    package func endPauses() {
        for index in 0..<Self.recordCount { records[index].pausedUntil.store(0, ordering: .relaxed) }
    }

    /// Three refusals leave two attempts to `nginx -t` and doctor. The third pause outlasts the KMS's memory.
    private static func pauseSeconds(afterRefusals count: Int) -> UInt64 {
        switch count {
        case 1: 5
        case 2: 60
        default: 16 * 60
        }
    }

    private func awaitTurn(_ record: UnsafeMutablePointer<Record>, _ deadline: Deadline) throws(BackendError) -> UInt64
    {
        while true {
            let claim: UInt64 = record.pointee.claimedUntil.load(ordering: .sequentiallyConsistent)
            let pausedUntil: UInt64 = record.pointee.pausedUntil.load(ordering: .sequentiallyConsistent)
            let now: UInt64 = Deadline.now
            guard now >= pausedUntil else { throw pause(seconds: (pausedUntil - now) / Self.second + 1) }
            // A claim expires, because its login can hang and its process can end.
            let own: UInt64 = now &+ 2 * Self.second
            if now >= claim,
                record.pointee.claimedUntil.compareExchange(
                    expected: claim, desired: own, ordering: .sequentiallyConsistent
                )
                .exchanged
            {
                return own
            }
            guard !deadline.isOver else { throw BackendError(.timedOut, "another worker's login took too long") }
            Gate.pause(milliseconds: 5)
        }
    }

    private func pause(seconds: UInt64) -> BackendError {
        var error: BackendError =
            lastRefusal.withLock { $0 } ?? BackendError(.unauthenticated, "login: the KMS has refused the credential")
        error.message += "; logins pause, so that the KMS does not lock the role"
        error.retryAfterSeconds = Int(clamping: seconds)
        return error
    }

    /// A forked process has its parent's hash seed.
    private func record(of credential: Secret) -> UnsafeMutablePointer<Record> {
        var hasher: Hasher = Hasher()
        credential.withBytes { hasher.combine(bytes: $0) }
        let tag: Int = hasher.finalize() | 1
        for index in 0..<Self.recordCount {
            let (isNew, old) = records[index].tag.compareExchange(expected: 0, desired: tag, ordering: .relaxed)
            if isNew || old == tag { return records + index }
        }
        let replaced: UnsafeMutablePointer<Record> = records + Int(tag.magnitude / 2 % UInt(Self.recordCount))
        replaced.pointee.tag.store(tag, ordering: .relaxed)
        replaced.pointee.refusals.store(0, ordering: .relaxed)
        replaced.pointee.pausedUntil.store(0, ordering: .relaxed)
        return replaced
    }
}
