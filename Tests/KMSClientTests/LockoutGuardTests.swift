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
}
