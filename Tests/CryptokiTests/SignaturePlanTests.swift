// SPDX-License-Identifier: Apache-2.0
import Cryptoki
import KMSClient
import KMSSupport
import Testing

/// Plays a plan on a manual clock.
private struct Simulation {
    enum Behavior {
        case signs(after: Int)
        case fails(after: Int)
        case hangs
    }

    var nodes = 1
    var role = SignaturePlan.FallbackRole.none
    var isConcurrent = true
    var queued = 0
    var canHedge = true
    /// What each attempt at the own KMS does. The last entry repeats.
    var own: [Behavior]
    var fallback = Behavior.signs(after: 50)

    /// Returns the attempts as "route@start", and how it ended.
    func run() -> [String] {
        var settings = Configuration.Slot()
        settings.endpoints = (0..<nodes).map { "https://kms\($0)" }
        let clock = ManualClock()
        return clock.run {
            var plan = SignaturePlan(
                .init(settings), role, isConcurrent: isConcurrent, began: clock.now,
                deadline: Deadline(milliseconds: 10_000))
            var log: [String] = []
            var running: [(attempt: SignaturePlan.Attempt, end: Int, signs: Bool)] = []
            var script = own
            clock.advance(milliseconds: queued)
            for time in queued...10_000 {
                for entry in running where entry.end == time {
                    if entry.signs { return log + ["signed@\(time)"] }
                    plan.noteFailure(of: entry.attempt)
                }
                running.removeAll { $0.end == time }
                while isConcurrent || running.isEmpty, let attempt = plan.startNext(takeHedge: { canHedge }) {
                    let isOwn = attempt.route == .ownKMS
                    let name = isOwn ? (attempt.deadline.hedgeDelay > 0 ? "hedge" : "own") : "fallback"
                    log.append("\(name)@\(time)")
                    let limit = time + attempt.deadline.remaining - 1
                    switch isOwn ? (script.count > 1 ? script.removeFirst() : script[0]) : fallback {
                    case .signs(let delay): running.append((attempt, min(time + delay, limit), time + delay <= limit))
                    case .fails(let delay): running.append((attempt, min(time + delay, limit), false))
                    case .hangs: running.append((attempt, limit, false))
                    }
                }
                if !plan.isWaiting { return log + ["failed@\(time)"] }
                #expect(!isConcurrent || plan.nextStart ?? .max >= clock.now || time == 10_000)
                clock.advance(milliseconds: 1)
            }
            return log
        }
    }
}

struct SignaturePlanTests {
    @Test(arguments: [SignaturePlan.FallbackRole.none, .standby])
    func aHealthyKMSGetsOneRequest(role: SignaturePlan.FallbackRole) {
        #expect(Simulation(role: role, own: [.signs(after: 50)]).run() == ["own@0", "signed@50"])
    }

    @Test func aHangIsHedgedThreeTimes() {
        #expect(Simulation(own: [.hangs, .signs(after: 50)]).run() == ["own@0", "hedge@2000", "signed@2050"])
        #expect(Simulation(own: [.hangs]).run() == ["own@0", "hedge@2000", "hedge@4000", "hedge@6000", "failed@10000"])
    }

    @Test func aSlowKMSKeepsItsWholeDeadline() {
        #expect(Simulation(own: [.signs(after: 9_000)]).run().last == "signed@9000")
        #expect(Simulation(role: .standby, own: [.signs(after: 9_000)], fallback: .hangs).run().last == "signed@9000")
    }

    @Test func anErrorIsNotHedged() {
        #expect(Simulation(own: [.fails(after: 50)]).run() == ["own@0", "failed@50"])
    }

    @Test func withoutABudgetOnlyOtherNodesGetAHedge() {
        #expect(Simulation(canHedge: false, own: [.hangs]).run() == ["own@0", "failed@10000"])
        #expect(Simulation(nodes: 2, canHedge: false, own: [.hangs]).run() == ["own@0", "hedge@2000", "failed@10000"])
    }

    @Test func eachNodeHasItsTurnBeforeTheFallback() {
        #expect(
            Simulation(role: .standby, own: [.hangs]).run() == ["own@0", "hedge@1000", "fallback@2000", "signed@2050"])
        #expect(
            Simulation(nodes: 3, role: .standby, own: [.hangs]).run()
                == ["own@0", "hedge@666", "hedge@1332", "fallback@2000", "signed@2050"])
    }

    @Test func theTimeInAQueueCounts() {
        #expect(
            Simulation(role: .standby, queued: 1_500, own: [.hangs]).run() == [
                "own@1500", "fallback@2000", "signed@2050",
            ])
    }

    @Test func aSignatureReturnsFromAHangingFallback() {
        #expect(
            Simulation(role: .standby, own: [.fails(after: 50), .signs(after: 50)], fallback: .hangs).run()
                == ["own@0", "fallback@50", "own@550", "signed@600"])
        #expect(
            Simulation(role: .first, own: [.signs(after: 50)], fallback: .fails(after: 10)).run()
                == ["fallback@0", "own@10", "signed@60"])
    }

    @Test func aDivertedSignatureSparesTheOwnKMS() {
        #expect(Simulation(role: .first, own: [.hangs]).run() == ["fallback@0", "signed@50"])
    }

    @Test func aBlockingCallerGivesEachKMSAShare() {
        #expect(Simulation(isConcurrent: false, own: [.hangs]).run() == ["own@0", "failed@10000"])
        #expect(
            Simulation(role: .standby, isConcurrent: false, own: [.hangs, .signs(after: 50)], fallback: .hangs).run()
                == ["own@0", "fallback@2000", "own@8000", "signed@8050"])
    }

    @Test func theBudgetAllowsOneHedgeForFiveSignatures() {
        let clock = ManualClock()
        clock.run {
            let budget = HedgeBudget()
            #expect((0..<1_000).count { _ in budget.take() } == 256)
            for _ in 0..<100 { budget.noteSignature() }
            clock.advance(seconds: 3)
            #expect((0..<1_000).count { _ in budget.take() } == 23)
        }
    }

    @Test func aHedgeDoesNotWaitOutAnOutage() {
        let clock = ManualClock()
        clock.run {
            var deadline = Deadline(milliseconds: 10_000)
            deadline.outlastsOutages = true
            var plan = SignaturePlan(
                .init(Configuration.Slot()), .none, isConcurrent: true, began: clock.now, deadline: deadline)
            let first = plan.startNext { true }
            clock.advance(seconds: 2)
            let hedge = plan.startNext { true }
            #expect(first?.deadline.outlastsOutages == true && hedge?.deadline.outlastsOutages == false)
        }
    }

    @Test(arguments: [SignaturePlan.FallbackRole.none, .standby], [true, false])
    func aFallbackReplacesRetries(role: SignaturePlan.FallbackRole, isConcurrent: Bool) {
        var plan = SignaturePlan(
            .init(Configuration.Slot()), role, isConcurrent: isConcurrent, began: Deadline.now,
            deadline: Deadline(milliseconds: 10_000))
        let attempt = plan.startNext { true }
        #expect(attempt?.deadline.allowsRetries == (role == .none))
    }
}
