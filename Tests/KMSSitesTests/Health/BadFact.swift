// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import Testing

/// One change to something healthy, and the finding that it must cause.
struct BadFact<Subject> {
    let kind: FindingKind
    let question: Finding.Question
    let level: Finding.Level
    let apply: (inout Subject) throws -> Void
    private let location: SourceLocation

    init(
        _ kind: FindingKind, _ question: Finding.Question, _ level: Finding.Level,
        location: SourceLocation = #_sourceLocation, _ apply: @escaping (inout Subject) throws -> Void
    ) {
        self.kind = kind
        self.question = question
        self.level = level
        self.location = location
        self.apply = apply
    }

    /// Expects its finding, and no other problem.
    func expect(in findings: [Finding]) {
        let problems = findings.filter { $0.level >= .warning }.map { "\($0.code ?? "") \($0.question) \($0.level)" }
        #expect(problems == ["\(kind.rawValue) \(question) \(level)"], sourceLocation: location)
    }
}

struct FindingKindTests {
    @Test func eachKindHasABadFact() {
        let tables: [[FindingKind]] = [
            MachineRulesTests.badFacts.map(\.kind), KMSRulesTests.badFacts.map(\.kind),
            FleetRulesTests.badSites.map(\.kind), FleetRulesTests.badMachines.map(\.kind),
            SiteRulesTests.badFacts.map(\.fact.kind), RotationTests.badFacts.map(\.kind),
            AccessRulesTests.badFacts.map(\.kind),
        ]
        // These need the command or NGINX: see test_alarm_delivery.py, test_doctor_nginx.py, test_reported_sites.py
        // test_service.py and test_own_ca.py.
        #expect(
            Set(FindingKind.allCases.filter { $0.row.level != .ok }).subtracting(tables.joined()) == [
                .statusFailed, .nginxAdvice, .keyOnDisk, .serviceStopped, .servicePending, .servicePaused,
                .credentialShared, .authorityShared, .authorityExpiring,
            ])
    }
}
