// SPDX-License-Identifier: Apache-2.0
package import KMSClient
package import KMSSupport

/// Shares out the deadline of one signature: when it goes to the slot's own KMS, when that request is hedged, and when
/// the fallback gets it. The time in queues counts. The plan sends nothing itself.
package struct SignaturePlan {
    package enum Route: Sendable { case ownKMS, fallback }

    package enum FallbackRole: Sendable {
        case none
        /// The fallback signs if the own KMS fails or is late.
        case standby
        /// The own KMS has failed recently, so the fallback is asked first.
        case first
    }

    package struct Attempt {
        package let route: Route
        package let deadline: Deadline
    }

    private let steps: [Schedule.Step]
    private let deadline: Deadline
    private let isConcurrent: Bool
    /// The first step that has neither started nor been skipped.
    private var position: Int = 0
    /// The time from which the delay of the next main step counts.
    private var anchor: UInt64
    private var lastStart: UInt64
    private var hasNewFailure: Bool = false
    private var ownAttempts: Int = 0
    private var fallbackAttempts: Int = 0

    /// - Parameters:
    ///   - isConcurrent: whether an attempt can start while another one waits. A blocking caller cannot do that.
    ///   - began: when the program asked for the signature.
    package init(_ schedule: Schedule, _ role: FallbackRole, isConcurrent: Bool, began: UInt64, deadline: Deadline) {
        steps = schedule.steps(role, isConcurrent: isConcurrent)
        self.deadline = deadline
        self.isConcurrent = isConcurrent
        anchor = began
        lastStart = began
    }

    package var isWaitingForOwnKMS: Bool { ownAttempts > 0 }

    package var isWaiting: Bool { ownAttempts + fallbackAttempts > 0 }

    /// When `startNext` has the next attempt, unless one fails before that.
    package var nextStart: UInt64? {
        let main: UInt64? = nextMainStep.flatMap(startTime)
        guard position < steps.count, steps[position].isHedge, let hedge = startTime(ofStep: position) else {
            return main
        }
        return min(main ?? .max, hedge)
    }

    /// Returns an attempt that is due.
    ///
    /// - Parameter takeHedge: returns whether the slot can afford one more optional hedge.
    package mutating func startNext(takeHedge: () -> Bool) -> Attempt? {
        let now: UInt64 = Deadline.now
        guard position == 0 || deadline.remaining(at: now) > 0 else { return nil }
        if let main = nextMainStep, main == 0 || hasNewFailure || startTime(ofStep: main) ?? .max <= now {
            hasNewFailure = false
            return start(main, at: now)
        }
        guard position < steps.count, steps[position].isHedge,
            startTime(ofStep: position) ?? .max <= now
        else { return nil }
        if isWaitingForOwnKMS, steps[position].kind == .failover || takeHedge() { return start(position, at: now) }
        position += 1
        lastStart = now
        return nil
    }

    package mutating func noteFailure(of attempt: Attempt) {
        hasNewFailure = true
        switch attempt.route {
        case .ownKMS: ownAttempts -= 1
        case .fallback: fallbackAttempts -= 1
        }
    }

    private var nextMainStep: Int? { steps[position...].firstIndex { !$0.isHedge } }

    private func startTime(ofStep index: Int) -> UInt64? {
        steps[index].delay.map { (steps[index].isHedge ? lastStart : anchor) &+ UInt64($0) * 1_000_000 }
    }

    private mutating func start(_ index: Int, at now: UInt64) -> Attempt {
        let step: Schedule.Step = steps[index]
        var limit: Deadline = deadline
        switch step.share {
        case .all: break
        case .milliseconds(let count): limit = deadline.limited(toMilliseconds: count, since: now)
        case .threeQuarters: limit = deadline.limited(toMilliseconds: deadline.remaining(at: now) * 3 / 4, since: now)
        }
        limit.allowsRetries = step.allowsRetries
        limit.isHedged = isConcurrent
        // The first attempt waits for the KMS. Waiting hedges would multiply the requests at its return.
        if step.isHedge { limit.outlastsOutages = false }
        switch step.route {
        case .ownKMS:
            if isWaitingForOwnKMS { limit.hedgeDelay = Int32(clamping: max(1, (now &- lastStart) / 1_000_000)) }
            ownAttempts += 1
        case .fallback:
            anchor = now
            fallbackAttempts += 1
        }
        position = index + 1
        lastStart = now
        return Attempt(route: step.route, deadline: limit)
    }
}

extension SignaturePlan {
    /// The steps of a slot's plans. They follow from its settings.
    package struct Schedule: Sendable {
        fileprivate struct Step {
            enum Kind {
                /// It starts after its delay, or when an attempt has failed.
                case main
                /// A hedge that gives another node its turn.
                case failover
                /// A hedge that the slot's budget must allow.
                case optionalHedge
            }

            enum Share {
                case all
                case milliseconds(Int)
                case threeQuarters
            }

            var route: Route = .ownKMS
            var kind: Kind = .main
            /// In milliseconds; nil if the step only follows a failure.
            var delay: Int?
            var share: Share = .all
            var allowsRetries: Bool = true

            var isHedge: Bool { kind != .main }
        }

        private struct Steps {
            let alone: [Step]
            let standby: [Step]
            let diverted: [Step]
        }

        /// If one request in twenty hangs, one signature in 160,000 then loses all of its attempts.
        private static var minHedges: Int { 3 }

        private let concurrent: Steps
        private let blocking: Steps

        package init(_ settings: Configuration.Slot) {
            let nodes: Int = max(1, settings.endpoints.count)
            let interval: Int = min(settings.failoverMilliseconds, settings.deadlineMilliseconds / nodes)
            let hedges: [Step] = (1...max(Self.minHedges, nodes - 1)).map {
                Step(kind: $0 < nodes ? .failover : .optionalHedge, delay: interval)
            }
            // Each node, or a second connection, gets its turn before the fallback does: only the own KMS can refuse.
            let patience: Int = min(settings.failoverMilliseconds, settings.deadlineMilliseconds / 2)
            let turns: Int = max(2, nodes)
            let earlyHedges: [Step] = Array(
                repeating: Step(kind: .optionalHedge, delay: patience / turns, allowsRetries: false), count: turns - 1)
            // If the fallback is late too, the signature gets all that it would have had without one.
            let afterFallback: [Step] = [Step(delay: patience / 4)] + hedges
            concurrent = Steps(
                alone: [Step()] + hedges,
                standby: [Step(allowsRetries: false)] + earlyHedges + [Step(route: .fallback, delay: patience)]
                    + afterFallback,
                diverted: [Step(route: .fallback)] + afterFallback)
            let diverted: [Step] = [Step(route: .fallback, share: .threeQuarters), Step()]
            blocking = Steps(
                alone: [Step()], standby: [Step(share: .milliseconds(patience), allowsRetries: false)] + diverted,
                diverted: diverted)
        }

        fileprivate func steps(_ role: FallbackRole, isConcurrent: Bool) -> [Step] {
            switch role {
            case .none: isConcurrent ? concurrent.alone : blocking.alone
            case .standby: isConcurrent ? concurrent.standby : blocking.standby
            case .first: isConcurrent ? concurrent.diverted : blocking.diverted
            }
        }
    }
}
