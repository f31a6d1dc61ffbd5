// SPDX-License-Identifier: Apache-2.0
internal import CPKCS11
internal import CTaskScheduler
internal import KMSBackend
internal import KMSSupport

/// Carries out the `SignaturePlan` of one signature. The first signature or refusal ends it.
///
/// A task makes the first attempt itself, so an ordinary signature needs no second task. An alarm starts the others.
final class SignatureRun {
    private enum Failure: Error {
        case ownKMS(BackendError)
        /// The slot's limit has refused the attempt, or the program has cancelled it.
        case notSent(CKError)
        case fallback(CKError)
        /// The key is a placeholder, and its KMS is back.
        case outdatedHandle
    }

    private typealias Outcome = Result<[UInt8], Failure>

    private let prepared: PreparedSignature
    private let request: SignatureRequest
    private let key: KeyInUse
    private let role: SignaturePlan.FallbackRole
    private let deadline: Deadline
    /// nil for a caller that blocks.
    private let task: UnsafeMutableRawPointer? = task_self()
    @exclusivity(unchecked) private var plan: SignaturePlan
    @exclusivity(unchecked) private var outcome: Outcome?
    /// The failure to report if no attempt decides. One of the own KMS takes precedence.
    @exclusivity(unchecked) private var lastFailure: Failure?
    @exclusivity(unchecked) private var helpers: [UnsafeMutableRawPointer] = []

    private var token: Token { key.token }

    private var undecided: Outcome {
        .failure(lastFailure ?? .ownKMS(BackendError(.timedOut, "sign: no KMS responded in time")))
    }

    init(_ prepared: PreparedSignature, _ request: SignatureRequest, with key: KeyInUse) throws(CKError) {
        guard HostMemory.has(HostMemory.reserve), HostMemory.hasRoom(forMessageOf: request.input.count) else {
            throw CKError(CKR_HOST_MEMORY)
        }
        self.prepared = prepared
        self.request = request
        self.key = key
        role = try key.token.fallback?.role(for: key) ?? .none
        deadline = key.token.deadline()
        plan = SignaturePlan(
            key.token.schedule, role, isConcurrent: Gate.isTask, began: CallClock.began, deadline: deadline)
    }

    func signature() throws(CKError) -> [UInt8] {
        if task == nil { runInTurn() } else { runConcurrently() }
        switch outcome ?? undecided {
        case .success(let signature): return signature
        case .failure(.notSent(let error)), .failure(.fallback(let error)): throw error
        case .failure(.outdatedHandle): throw CKError(CKR_OBJECT_HANDLE_INVALID)
        case .failure(.ownKMS(let error)):
            if task_is_interrupted() { throw CKError(CKR_FUNCTION_CANCELED) }
            throw token.report(error, "C_Sign with key \"\(key.object.title)\"", .signature, key.mechanism)
        }
    }

    private func runInTurn() {
        while outcome == nil, let attempt = plan.startNext(takeHedge: { false }) { note(make(attempt), of: attempt) }
    }

    // MARK: Tasks

    private func runConcurrently() {
        token.keepReady(isFirstSignature: true)
        token.hedgeBudget.noteSignature()
        if role != .first, let attempt = plan.startNext(takeHedge: { false }) {
            setAlarm()
            let result: Outcome = make(attempt)
            if outcome == nil { note(result, of: attempt) } else { task_clear_interruption() }
        }
        advance()
        while outcome == nil, plan.isWaiting, !deadline.isOver, !task_is_interrupted() {
            _ = Gate.wait(for: nil, count: 0, milliseconds: deadline.remaining)
            // The helper that has decided does not know whether this task is still in its own attempt.
            if outcome != nil { task_clear_interruption() }
        }
        outcome = outcome ?? undecided
        task_set_alarm(task, 0, nil, nil)
        for helper in helpers { task_interrupt(helper) }
    }

    /// Starts the attempts that are due.
    private func advance() {
        guard outcome == nil, !task_has_been_cancelled(task) else { return }
        while let attempt = plan.startNext(takeHedge: token.hedgeBudget.take) {
            if attempt.deadline.hedgeDelay > 0 { token.counters.count(.hedges) }
            if let helper = BackgroundTask.spawn({ [self] in help(with: attempt) }) {
                helpers.append(helper)
            } else {
                note(.failure(.notSent(CKError(CKR_HOST_MEMORY))), of: attempt)
            }
        }
        setAlarm()
    }

    private func setAlarm() {
        guard let time = plan.nextStart, deadline.remaining(at: time) > 0, !deadline.isOver else {
            return task_set_alarm(task, 0, nil, nil)
        }
        task_set_alarm(
            task, time,
            { run in
                if let run { Gate.inside { Unmanaged<SignatureRun>.fromOpaque(run).takeUnretainedValue().advance() } }
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    /// The body of a helper task. It can outlive the signature's own task, and must not touch that once there is an outcome.
    private func help(with attempt: SignaturePlan.Attempt) {
        let result: Outcome? = outcome == nil ? make(attempt) : nil
        let own: UnsafeMutableRawPointer? = task_self()
        helpers.removeAll { $0 == own }
        guard outcome == nil, let result else { return }
        note(result, of: attempt)
        advance()
        if outcome != nil {
            task_interrupt(task)
        } else if !plan.isWaiting {
            task_wake(task)
        }
    }

    // MARK: Attempts

    private func make(_ attempt: SignaturePlan.Attempt) -> Outcome {
        if attempt.route == .fallback, let fallback = token.fallback {
            return fallback.sign(prepared, like: key, before: attempt.deadline).mapError(Failure.fallback)
        }
        do throws(CKError) {
            return try token.withinLimits(before: attempt.deadline) { askOwnKMS(before: attempt.deadline) }
        } catch {
            return .failure(.notSent(error))
        }
    }

    private func askOwnKMS(before deadline: Deadline) -> Outcome {
        do throws(BackendError) {
            guard request.key.kind != .placeholder else {
                try token.fallback?.testLookup(of: key, before: deadline)
                return .failure(.outdatedHandle)
            }
            return .success(
                try token.login.renewing(deadline) { () throws(BackendError) in
                    try key.send(request, to: token.backend, deadline: deadline)
                })
        } catch {
            return .failure(.ownKMS(error))
        }
    }

    private func note(_ result: Outcome, of attempt: SignaturePlan.Attempt) {
        switch result {
        case .success:
            outcome = result
            if attempt.route == .ownKMS {
                token.fallback?.noteSignature(by: key, wasDiverted: role == .first)
            } else if role == .standby, plan.isWaitingForOwnKMS {
                token.fallback?.note(BackendError(.timedOut, "sign: the KMS is late"), of: request, key)
            }
            return
        case .failure(.ownKMS(let error)):
            if !attempt.deadline.isAbandoned { token.fallback?.note(error, of: request, key) }
            if !error.allowsFallback { outcome = result }
            lastFailure = .ownKMS(error)
        case .failure(.outdatedHandle): outcome = result
        case .failure(.notSent(let error)):
            if error.rv == CKR_FUNCTION_CANCELED { outcome = result }
            if case .ownKMS? = lastFailure {} else { lastFailure = .notSent(error) }
        case .failure(.fallback(let error)):
            if error.rv == CKR_FUNCTION_CANCELED { outcome = result }
            lastFailure = lastFailure ?? .fallback(error)
        }
        plan.noteFailure(of: attempt)
    }
}
