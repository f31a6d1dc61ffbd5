import KMSSupport
import Testing

@Suite struct DeadlineTests {
    @Test func itFollowsAManualClock() {
        let clock = ManualClock()
        let deadline = clock.run {
            let deadline = Deadline(milliseconds: 3_600_000)
            Gate.pause(milliseconds: 3_599_999)
            #expect(!deadline.isOver)
            clock.advance(milliseconds: 1)
            #expect(deadline.isOver)
            return deadline
        }
        #expect(deadline.remaining(at: clock.now) == 0)
        // Outside of `run` the thread has the system's clock again.
        clock.advance(milliseconds: 1 << 40)
        #expect(Deadline.now < clock.now)
    }

    @Test func waitingCanBeLeftOut() {
        let began = Deadline.now
        let deadline = Deadline(milliseconds: 1_000, since: began)
        let later = deadline.postponed(since: began - 60_000_000_000)
        #expect(later.remaining(at: began) >= 61_000)
        // A moment that has not come yet, and a deadline that cannot be later.
        #expect(deadline.postponed(since: .max).remaining(at: began) == deadline.remaining(at: began))
        #expect(Deadline(milliseconds: .max).postponed(since: began).remaining(at: began) > 1_000_000_000)
    }
}
