internal import KMSModel
internal import KMSStore
internal import NIOCore

/// The requests that an event loop found on its connections in one turn. They are answered when all of them have been
/// read: each step for one after the other, which the processor's caches like, and their records with one write of the
/// audit log's journal.
///
/// Not `Sendable`: it lives on its event loop.
final class QuickTurn {
    /// A request whose works have begun.
    private final class Pending {
        let responder: QuickResponder
        let owner: String
        let isBatch: Bool
        var answers: [QuickAnswer?]
        var remaining: Int

        init(_ responder: QuickResponder, _ plan: QuickPlan) {
            (self.responder, isBatch, remaining) = (responder, plan.isBatch, plan.works.count)
            owner = plan.owner
            answers = Array(repeating: nil, count: remaining)
        }
    }

    private struct Part {
        let request: Pending
        let index: Int
        let work: QuickWork
    }

    private static let cores: Int = max(1, System.coreCount)

    /// After which the answers leave that are there.
    private static var mostTime: Duration { .milliseconds(1) }
    /// Works that are not short: more are not done on the event loop, nor in one job.
    private static var mostTogether: Int { 4 }
    /// Between two looks at the clock. So many short works take less than `mostTime`.
    private static var mostBegun: Int { 8 }

    private let loop: any EventLoop
    private let audit: AuditLog
    private let queue: WorkQueue
    private var asked = CircularBuffer<QuickResponder>()
    private var answered: [(responder: QuickResponder, json: [UInt8])] = []
    /// Of what was answered.
    private var events: [AuditEvent] = []
    private var isEndDue = false

    init(_ loop: any EventLoop, audit: AuditLog, queue: WorkQueue) {
        self.loop = loop
        self.audit = audit
        self.queue = queue
    }

    /// Answers the responder's request at the end of the turn.
    func ask(_ responder: QuickResponder) {
        asked.append(responder)
        scheduleEnd()
    }

    /// What an event loop has to execute comes after the connections that were ready.
    private func scheduleEnd() {
        guard !isEndDue else { return }
        isEndDue = true
        let turn = NIOLoopBound(self, eventLoop: loop)
        loop.execute { turn.value.end() }
    }

    private func end() {
        isEndDue = false
        let end = ContinuousClock.now + QuickTurn.mostTime
        var others: [Part] = []
        while !asked.isEmpty {
            for part in beginSome() {
                if part.work.length == .short { done(part.work.perform(), for: part) } else { others.append(part) }
            }
            if .now > end { break }
        }
        if !asked.isEmpty { scheduleEnd() }
        finish()
        if others.count <= QuickTurn.mostTogether,
            others.allSatisfy({ $0.work.length == .middle && !$0.request.isBatch })
        {
            for part in others { done(part.work.perform(), for: part) }
            finish()
        } else {
            // Single requests are already spread over the event loops, but a batch arrives on one of them.
            let jobs = others.contains(where: \.request.isBatch) ? QuickTurn.cores : 1
            let size = min(QuickTurn.mostTogether, (others.count + jobs - 1) / jobs)
            for (owner, parts) in Dictionary(grouping: others, by: \.request.owner) {
                for start in stride(from: 0, to: parts.count, by: size) {
                    performElsewhere(parts[start...].prefix(size), of: owner)
                }
            }
        }
    }

    /// Reads and checks the next requests before any of them is performed.
    private func beginSome() -> [Part] {
        var begun: [Part] = []
        begun.reserveCapacity(QuickTurn.mostBegun)
        // Those that take the long way count, too: reading them has cost time.
        for _ in 0..<QuickTurn.mostBegun {
            guard begun.count < QuickTurn.mostBegun, let responder = asked.popFirst() else { break }
            guard let plan = responder.begin() else { continue }
            let request = Pending(responder, plan)
            for (index, work) in plan.works.enumerated() {
                begun.append(Part(request: request, index: index, work: work))
            }
        }
        return begun
    }

    /// In one job, because the way there and back costs as much as the rest of a request. The answers have a turn of
    /// their own.
    private func performElsewhere(_ others: ArraySlice<Part>, of owner: String) {
        let turn = NIOLoopBound((self, others), eventLoop: loop)
        let works = others.map { (work: $0.work, client: $0.request.responder.client) }
        queue.submit(operations: works.count, of: owner) { place in
            let answers = works.map { place.admits($0.client) ? $0.work.perform() : nil }
            turn.eventLoop.execute {
                let (turn, parts) = turn.value
                for (part, answer) in zip(parts, answers) {
                    let responder = part.request.responder
                    if answer == nil, responder.client?.hasLeft == true { responder.abandon() }
                    turn.done(answer, for: part)
                }
                turn.scheduleEnd()
            }
        }
    }

    private func done(_ answer: QuickAnswer?, for part: Part) {
        let request = part.request
        request.answers[part.index] = answer
        request.remaining -= 1
        guard request.remaining == 0 else { return }
        guard let answer, request.answers.allSatisfy({ $0 != nil }) else { return request.responder.finish(nil) }
        let json = request.isBatch ? JSONText.array(request.answers.compactMap { $0?.json }) : answer.json
        answered.append((request.responder, json))
        // Also when the connection is gone.
        for case let answer? in request.answers { events.append(answer.event) }
    }

    /// Records what was done; then the answers leave.
    private func finish() {
        guard !events.isEmpty else { return }
        let isRecorded = (try? audit.note(events)) != nil
        let answers = answered
        events.removeAll(keepingCapacity: true)
        answered = []
        answered.reserveCapacity(QuickTurn.mostBegun)
        for (responder, json) in answers { responder.finish(isRecorded ? json : nil) }
    }
}

@available(*, unavailable)
extension QuickTurn: Sendable {}
