// SPDX-License-Identifier: Apache-2.0
import KMSBackend
import KMSSupport
import Testing

struct LockoutGuardTests {
    @Test func constantLoginsNeverReachFiveFailuresInARow() throws {
        let clock = ManualClock()
        let lockout = try #require(LockoutGuard())
        var attempts: [Int] = []
        clock.run {
            for second in 0..<3_000 {
                try? lockout.run(Secret("wrong"), deadline: Deadline(milliseconds: 1_000)) { () throws(BackendError) in
                    attempts.append(second)
                    throw BackendError(.unauthenticated, "no")
                }
                clock.advance(seconds: 1)
            }
            #expect((try? lockout.run(Secret("new"), deadline: Deadline(milliseconds: 1_000)) { true }) == true)
            lockout.endPauses()
            #expect((try? lockout.run(Secret("wrong"), deadline: Deadline(milliseconds: 1_000)) { true }) == true)
        }
        #expect(attempts == [0, 5, 65, 1_025, 1_985, 2_945])
    }

    @Test func anOutageDoesNotCountAndASuccessEndsTheCount() throws {
        let clock = ManualClock()
        let lockout = try #require(LockoutGuard())
        let steps: [(seconds: Int, failure: BackendError.Kind?)] = [
            (0, .unavailable), (0, .unauthenticated), (5, nil), (0, .unauthenticated), (5, nil),
        ]
        var attempts = 0
        clock.run {
            for step in steps {
                clock.advance(seconds: step.seconds)
                try? lockout.run(Secret("a"), deadline: Deadline(milliseconds: 1_000)) { () throws(BackendError) in
                    attempts += 1
                    if let kind = step.failure { throw BackendError(kind, "no") }
                }
            }
        }
        #expect(attempts == steps.count)
    }

    @Test func onlyOneLoginIsInProgress() throws {
        let lockout = try #require(LockoutGuard())
        func logIn() -> Bool? { try? lockout.run(Secret("a"), deadline: Deadline(milliseconds: 100)) { true } }
        ManualClock().run {
            #expect((try? lockout.run(Secret("a"), deadline: soon) { logIn() == nil }) == true)
            #expect(logIn() == true)
        }
    }
}
