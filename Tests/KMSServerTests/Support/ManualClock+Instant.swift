// SPDX-License-Identifier: Apache-2.0
import KMSSupport

private let origin = ContinuousClock.now

extension ManualClock {
    var instant: ContinuousClock.Instant { origin + .nanoseconds(now) }

    func advance(by duration: Duration) { advance(milliseconds: Int(duration / .milliseconds(1))) }
}
