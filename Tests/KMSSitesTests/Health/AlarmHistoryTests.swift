// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSSites
import Testing

struct AlarmHistoryTests {
    @Test func anUnchangedFailureIsAnnouncedDaily() {
        let story: [(hour: Int64, sites: [String], verdict: AlarmHistory.Verdict)] = [
            (0, [], .ok), (1, ["a"], .failure), (2, ["a"], .stillFailing), (3, ["a", "b"], .failure),
            (4, ["a"], .stillFailing), (26, ["a"], .stillFailing), (27, ["a"], .failure),
            (28, [], .recovered), (29, [], .ok), (30, ["a"], .failure),
            // A clock that was set back must not silence the alarm.
            (10, ["a"], .failure),
        ]
        var history = AlarmHistory()
        for (hour, sites, expected) in story {
            let findings =
                sites.map { Finding(.overdue, of: $0, "at hour \(hour)") } + [Finding(.outdated, "a warning")]
            let verdict = history.announce(findings, at: hour * 3_600)
            #expect(verdict == expected, "hour \(hour)")
        }
    }

    @Test(arguments: [(Int64(45), AlarmHistory.Verdict.stillFailing), (60, .failure)])
    func aFailureReturnsBesideAnother(minutes: Int64, expected: AlarmHistory.Verdict) {
        let lasting = Finding(.overdue, of: "a", "a detail")
        let outage = Finding(.keyDisabled, of: "b", "a detail")
        var history = AlarmHistory()
        let verdicts = [
            history.announce([lasting, outage], at: 0), history.announce([lasting], at: 900),
            history.announce([lasting], at: 1_800), history.announce([lasting, outage], at: 900 + minutes * 60),
            history.announce([lasting, outage], at: 9_000),
        ]
        #expect(verdicts == [.failure, .stillFailing, .stillFailing, expected, .stillFailing])
    }

    @Test func eachNewKindOfFailureIsAnnouncedButNotTheAlarmsOwn() {
        var history = AlarmHistory()
        let kinds: [FindingKind] = [.alarmFailed, .diskFull, .startFails]
        #expect(kinds.map { history.announce([Finding($0, "a detail")], at: 0) } == [.ok, .failure, .failure])
    }
}
