// SPDX-License-Identifier: Apache-2.0
import KMSModel
import KMSServer
import Testing

struct ClockTrustTests {
    @Test(arguments: [(3_600, true), (86_000, true), (86_500, false), (-86_500, true)])
    func recordsAreNotDeletedByAgeAfterTheClockSkippedADay(skipped: Int64, isTrusted: Bool) {
        var clock = ClockTrust(lastSeen: Timestamp(seconds: Timestamp.now.seconds - skipped))
        // The second look sees no skip, and must remember the first.
        #expect([clock.isTrusted(), clock.isTrusted()] == [isTrusted, isTrusted])
    }
}
