// SPDX-License-Identifier: Apache-2.0
import Cryptoki
import KMSBackend
import KMSSupport
import Testing

struct OutageWatchTests {
    private let clock = ManualClock()
    private let error = BackendError(.unavailable, "down")

    /// Each character of the script is one health check: "x" fails. Later checks pass.
    private func watch(_ script: Locked<Substring>, checks: Locked<Int> = Locked(0)) -> OutageWatch {
        OutageWatch(slot: "one", fallback: "two") { [error] () throws(BackendError) in
            checks.withLock { $0 += 1 }
            if script.withLock({ $0.popFirst() }) == "x" { throw error }
        }
    }

    @Test func aKeyIsDivertedAloneAndForLongerEachTime() {
        clock.run {
            let watch = watch(Locked(""))
            for seconds in [1, 2, 4, 8, 8] {
                watch.divert(.key([1]), after: error, named: nil)
                watch.checkUntilWell()
                clock.advance(milliseconds: seconds * 1_000 - 1)
                #expect(watch.diverts(.key([1])) && !watch.diverts(.key([2])))
                clock.advance(milliseconds: 1)
                #expect(!watch.diverts(.key([1])))
            }
        }
    }

    @Test func retryAfterIsRespected() {
        clock.run {
            var throttled = BackendError(.throttled, "later")
            throttled.retryAfterSeconds = 20
            let watch = watch(Locked(""))
            watch.divert(.key([1]), after: throttled, named: nil)
            clock.advance(seconds: 19)
            #expect(watch.diverts(.key([1])))
        }
    }

    @Test func aSlotThatRelapsesNeedsMoreChecks() {
        clock.run {
            let (script, checks) = (Locked<Substring>(""), Locked(0))
            let watch = watch(script, checks: checks)
            for passes in [2, 4, 8] {
                script.withLock { $0 = "x.x" }
                checks.withLock { $0 = 0 }
                watch.divert(.key([1]), after: error, named: nil)
                watch.checkUntilWell()
                #expect(checks.withLock { $0 } == 3 + passes && !watch.diverts(.key([1])))
            }
        }
    }

    @Test func aVerdictExpiresUnlessAnOutageNeedsIt() {
        clock.run {
            let refusals = Refusals()
            let request = SignatureRequest([1], .pkcs1Block, key: KeyID("key"))
            for key: UInt8 in [1, 2] { refusals.note(BackendError(.forbidden, "no"), of: request, publicKey: [key]) }
            clock.advance(seconds: 400)
            #expect(refusals.holds([1]) && !refusals.holds([3]))
            clock.advance(seconds: 400)
            #expect(refusals.holds([1]) && !refusals.holds([2]))
        }
    }
}
