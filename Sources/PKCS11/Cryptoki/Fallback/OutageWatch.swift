// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
internal import KMSSupport
internal import OpenSSLCrypto
internal import Synchronization

/// Knows which of a slot's requests go to the fallback first.
///
/// A failure diverts only its own key, for a time that doubles when it fails again. The whole slot switches only if a
/// background task's health check fails too, so one key's error never moves another key.
package final class OutageWatch: Sendable {
    package typealias HealthCheck = @Sendable () throws(BackendError) -> Void

    package enum Subject: Hashable, Sendable {
        /// The signatures of the key with this public key.
        case key([UInt8])
        /// The search for a label or an ID. With neither, it is the login or a listing, which all searches need.
        case lookup(label: String?, id: [UInt8]?)

        /// A search with a label does not send the ID.
        static func lookup(_ query: KeyQuery) -> Subject {
            .lookup(label: query.label, id: query.label == nil ? query.storedID : nil)
        }
    }

    private struct Diversion {
        var end: Deadline
        var repeats: Int
        /// Until then, another failure is a repeat.
        var memory: Deadline
    }

    private enum Health { case well, suspect, down }

    private struct State {
        var health: Health = .well
        var diversions: [Subject: Diversion] = [:]
        /// The fork generation whose task checks the health.
        var checker: UInt64?
        /// The outages that have followed each other closely.
        var relapses: Int = 0
        var relapseWindow: Deadline = Deadline(milliseconds: 0)
        /// When every diversion is forgotten.
        var memory: Deadline = Deadline(milliseconds: 0)
    }

    private static var memoryMilliseconds: Int { 60_000 }
    private static var pauseMilliseconds: Int { 250 }

    private let slot: String
    private let fallback: String
    private let checkHealth: HealthCheck
    private let state: Locked<State> = Locked(State())
    /// False if `state` has nothing to say. Every signature reads it.
    private let isTroubled: Atomic<Bool> = Atomic(false)

    package init(slot: String, fallback: String, checkHealth: @escaping HealthCheck) {
        self.slot = slot
        self.fallback = fallback
        self.checkHealth = checkHealth
    }

    /// It also starts a health check that is due.
    func isDiverted(_ subject: @autoclosure () -> Subject) -> Bool {
        guard isTroubled.load(ordering: .relaxed) else { return false }
        startCheck()
        return diverts(subject())
    }

    package func diverts(_ subject: Subject) -> Bool {
        update { $0.health == .down || $0.diversions[subject]?.end.isOver == false }
    }

    /// - Parameter name: what the log calls the subject, if its failure is not logged elsewhere.
    package func divert(_ subject: Subject, after error: BackendError, named name: String?) {
        let isNew: Bool = update { state in
            let old: Diversion? = state.diversions[subject].flatMap { $0.memory.isOver ? nil : $0 }
            // Concurrent requests fail together.
            guard old?.end.isOver != false, state.health != .down else { return false }
            let repeats: Int = old.map { $0.repeats + 1 } ?? 0
            // Another try costs clients more after a hang than after an error.
            let doubled: Int = 1_000 << min(repeats, error.kind == .timedOut ? 5 : 3)
            let milliseconds: Int = max(doubled, Self.requestedPause(after: error))
            let memory: Deadline = Deadline(milliseconds: milliseconds + Self.memoryMilliseconds)
            state.diversions[subject] = Diversion(
                end: Deadline(milliseconds: milliseconds), repeats: repeats, memory: memory)
            if memory.remaining > state.memory.remaining { state.memory = memory }
            state.health = .suspect
            return old == nil
        }
        if isNew, let name { Log.warning("\(name) uses the fallback \"\(fallback)\" for now: \(error.message)") }
    }

    func endDiversion(of subject: Subject) { update { $0.diversions[subject]?.end = Deadline(milliseconds: 0) } }

    func suspectSlot() { update { if $0.health == .well { $0.health = .suspect } } }

    /// Ends all diversions.
    func endOutage() {
        let wasDown: Bool = update { state in
            defer { state.health = .well }
            state.diversions = [:]
            if state.health == .down { state.relapseWindow = Deadline(milliseconds: Self.memoryMilliseconds) }
            return state.health == .down
        }
        if wasDown { Log.warning("slot \"\(slot)\" is back, and no longer uses its fallback") }
    }

    // MARK: The health check

    func startCheck() {
        let isDue: Bool = update { state in
            guard state.health != .well, state.checker != Gate.generation else { return false }
            state.checker = Gate.generation
            return true
        }
        guard isDue else { return }
        let hasBegun: Bool = BackgroundTask.begin { [self] in
            // In a program that allows no thread, only single keys are diverted.
            if Gate.isTask { checkUntilWell() }
            endCheck()
        }
        if !hasBegun { endCheck() }
    }

    private func endCheck() {
        update { state in
            state.checker = nil
            state.health = .well
        }
    }

    /// The slot returns after several checks in a row have passed, and after more if it has relapsed.
    package func checkUntilWell() {
        let began: UInt64 = Deadline.now
        var passes: Int = 0
        while LibraryContext.canBeUsed, update({ $0.health != .well }) {
            var pause: Int = Self.pauseMilliseconds
            if let failure = failureOfSlot() {
                switchSlot(after: failure)
                passes = 0
                let backoff: Int = min(pause + Int(clamping: (Deadline.now &- began) / 8_000_000), 10_000)
                pause = max(Int.random(in: backoff * 3 / 4...backoff), Self.requestedPause(after: failure))
            } else {
                passes += 1
                guard let relapses = update({ $0.health == .down ? $0.relapses : nil }) else { return }
                if passes >= 2 << min(relapses, 4) { return endOutage() }
            }
            Gate.pause(milliseconds: pause)
        }
    }

    /// A proxy may deny only the health check, so its page proves nothing.
    private func failureOfSlot() -> BackendError? {
        do {
            try checkHealth()
            return nil
        } catch {
            return error.lacksVerdict && error.kind != .protocolViolation ? error : nil
        }
    }

    private func switchSlot(after failure: BackendError) {
        let isNew: Bool = update { state in
            guard state.health != .down else { return false }
            state.health = .down
            state.relapses = state.relapseWindow.isOver ? 0 : state.relapses + 1
            return true
        }
        if isNew { Log.warning("slot \"\(slot)\" switches to its fallback \"\(fallback)\": \(failure.message)") }
    }

    static func requestedPause(after error: BackendError) -> Int {
        min(error.retryAfterSeconds ?? 0, 60) * 1_000
    }

    private func update<Result>(_ change: (inout State) -> Result) -> Result {
        state.withLock { state in
            let result: Result = change(&state)
            if !state.diversions.isEmpty, state.memory.isOver { state.diversions = [:] }
            isTroubled.store(state.health != .well || !state.diversions.isEmpty, ordering: .relaxed)
            return result
        }
    }
}
