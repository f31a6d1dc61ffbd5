// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSHealth
import Testing

struct AlarmRuleTests {
    private typealias Check = (hour: Double, findings: [Finding], verdict: AlarmRule.Verdict)

    private let outage = Finding(.handshakeFails, of: "a", "a detail")
    private let overdue = Finding(.overdue, of: "a", "a detail")

    private func follow(_ story: [Check], at place: SourceLocation = #_sourceLocation) {
        var rule = AlarmRule()
        for (hour, findings, expected) in story {
            let verdict = rule.announce(findings + [Finding(.outdated, "a warning")], at: Int64(hour * 3_600))
            #expect(verdict == expected, "hour \(hour)", sourceLocation: place)
        }
    }

    @Test func aFailureThatStaysIsAnnouncedDaily() {
        follow([
            (0, [], .ok), (1, [overdue], .ok), (7, [overdue], .ok), (7.25, [overdue], .failure),
            (8, [overdue, outage], .failure), (9, [overdue], .failure), (32.75, [overdue], .stillFailing),
            (33, [overdue], .failure), (34, [], .recovered), (35, [], .ok),
        ])
    }

    @Test func aClockThatWasSetBackDoesNotSilenceTheAlarm() {
        follow([(30, [outage], .failure), (10, [outage], .failure), (11, [outage], .stillFailing)])
        follow([(30, [overdue], .ok), (10, [overdue], .ok), (17, [overdue], .failure)])
    }

    @Test func anOutageThatKeepsReturningIsAnnouncedIfItStays() {
        follow([
            (0, [outage], .failure), (0.25, [], .recovered), (0.5, [outage], .failure), (0.75, [], .recovered),
            (1, [outage], .failure), (1.25, [], .recovered), (1.5, [outage], .failure), (1.75, [], .recovered),
            (2, [outage], .stillFailing), (2.25, [], .ok),
            (3, [outage], .stillFailing), (4, [outage], .failure), (5, [outage], .stillFailing), (6, [], .recovered),
            (12.25, [outage], .failure),
        ])
    }

    @Test func whatACheckCannotSeeHasNotRecovered() {
        let silent = Finding(.serverSilent, of: "web1", "a detail")
        let unconfirmed = Finding.pending(.serving, of: "web1", "a detail")
        follow([(0, [silent], .failure), (1, [unconfirmed], .stillFailing), (2, [], .recovered)])
        follow([(0, [silent], .failure), (1, [.pending(.serving, of: "web2", "a detail")], .recovered)])
        // The KMS's outage hides the other failure, which lasts nevertheless.
        let blind = [Finding(.kmsUnavailable, of: "kms", "a detail"), .pending(.renewal, "a detail")]
        follow([(0, [overdue], .ok), (5, blind, .failure), (6.25, [overdue], .failure)])
    }

    @Test func aFailureLastsEvenIfItsTextChanges() {
        let checks = ["alpha", "beta", "gamma"].map { [Finding(.checkFailed, "the file \($0) is damaged")] }
        follow([(0, checks[0], .ok), (7, checks[1], .failure), (8, checks[2], .stillFailing)])
    }

    @Test func theAlarmsOwnFailureIsNotAnnounced() {
        let own = [Finding(.alarmFailed, "a detail")]
        follow([(0, own, .ok), (7, own, .ok)])
    }

    @Test func theFirstLineSaysWhetherTheSitesAreDown() {
        let serving = Finding.ok(.serving, of: "b", "signed")
        let kms = Finding(.kmsUnavailable, of: "kms", "no connection")
        #expect([serving].headline == "The sites are up.")
        #expect([serving, overdue].headline == "The sites are up. To fix: a: a detail")
        #expect([overdue].headline == "No site is known to be down. To fix: a: a detail")
        #expect([overdue, kms].headline == "Sites are probably down: kms: no connection")
        #expect([serving, overdue, kms, outage].headline == "Sites are down: a: a detail (and 1 more)")
        let address = Finding(.otherAddress, of: "b", "another certificate")
        #expect([serving, address].headline == "Some clients may fail: b: another certificate")
    }
}
