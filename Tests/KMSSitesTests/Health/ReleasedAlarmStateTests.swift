// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSFleet
import KMSHealth
import Testing

/// An upgrade neither repeats nor forgets what the operator has been told.
struct ReleasedAlarmStateTests {
    /// The failures of one run of `kmsctl status --alarm`, and the state that the run stored.
    private struct Check: Decodable {
        let failures: [Finding]
        let state: String
    }

    private struct Sample: Decodable {
        let checks: [Check]
    }

    private struct Times: Decodable {
        let announcedAt: Int64
    }

    /// In the first check, NGINX is stopped and a renewal has failed. In the second check, NGINX runs again.
    private func checks(of release: String) throws -> [Check] {
        let file = URL(
            filePath: "../../Integration/delivery/released/\(release)/failure.json",
            relativeTo: URL(filePath: #filePath))
        return try JSONDecoder().decode(Sample.self, from: Data(contentsOf: file)).checks
    }

    @Test func anAnnouncedOutageIsNotAnnouncedAgain() throws {
        let both = try #require(try checks(of: "format-6-b82171b2").first)
        let time = try #require(both.state.firstMatch(of: /"announcedAt":(\d+)/).flatMap { Int64($0.1) })
        var history = try JSONDecoder().decode(AlarmHistory.self, from: Data(both.state.utf8))
        #expect(history.announce(both.failures, at: time + 15 * 60) == .stillFailing)
        #expect(history.announce(both.failures, at: time + 24 * 60 * 60) == .failure)
    }

    @Test func theStoredStateDecidesTheNextVerdict() throws {
        let checks = try checks(of: "format-6-f4f639f6")
        let both = try #require(checks.first)
        let renewal = try #require(checks.last)

        func verdict(after check: Check, _ failures: [Finding], minutes: Int64) throws -> AlarmRule.Verdict {
            let state = Data(check.state.utf8)
            var history = try JSONDecoder().decode(AlarmHistory.self, from: state)
            let announcedAt = try JSONDecoder().decode(Times.self, from: state).announcedAt
            return history.announce(failures, at: announcedAt + minutes * 60)
        }

        #expect(try verdict(after: both, both.failures, minutes: 15) == .stillFailing)
        #expect(try verdict(after: both, both.failures, minutes: 24 * 60) == .failure)
        #expect(try verdict(after: both, [], minutes: 15) == .recovered)
        #expect(try verdict(after: renewal, renewal.failures, minutes: 120) == .stillFailing)
        #expect(try verdict(after: renewal, both.failures, minutes: 7 * 60) == .failure)
        let outage = Finding(.kmsUnavailable, of: "kms", "a detail")
        #expect(try verdict(after: renewal, [outage], minutes: 15) == .failure)
    }
}
