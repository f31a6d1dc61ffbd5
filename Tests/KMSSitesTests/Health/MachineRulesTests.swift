// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet
import KMSHealth
import KMSServing
import TestSupport
import Testing

struct MachineRulesTests {
    private typealias Fact = BadFact<AllFacts>

    private static let now: Int64 = 1_800_000_000
    private static var cause: CommandFailure { CommandFailure(.input, "a cause") }
    private static var outage: CommandFailure { CommandFailure(.unreachable, "an outage") }

    static var healthy: AllFacts {
        var facts = AllFacts()

        facts.secondKMSs = [(0..<3).map { (.node, "node\($0)", .ready) } + [(.fallback, "node3", .ready)]]
        facts.staplingFiles = [("response", "www.pem", true, false)]
        facts.endDates = [
            EndDate(of: .key(name: "www"), end: now + 20 * day, neededUntil: now + 20 * day),
            EndDate(of: .kmsCertificate(endpoint: "kms"), start: now - 3 * day, end: now + day),
        ]
        return facts
    }

    private static func expiring(_ kind: FindingKind, _ owner: EndDate.Owner) -> Fact {
        Fact(kind, .renewal, .failure) { $0.endDates = [EndDate(of: owner, end: now + 20 * day - 1)] }
    }

    private static func failedRun(for seconds: Int64, mayBeOver: Bool) -> FailedRun {
        FailedRun(command: "sync", cause: "a cause", since: now - seconds, mayBeOver: mayBeOver)
    }

    private static func stopNode(for seconds: Int64, _ facts: inout AllFacts) {
        facts.secondKMSs[0][0].state = .failed(outage)
        facts.outageStarts["node0"] = now - seconds
    }

    private static func stopCA(for seconds: Int64, isTemporary: Bool = true, _ facts: inout AllFacts) {
        facts.caOutages = [CAOutage(url: "ca", cause: outage, isTemporary: isTemporary)]
        facts.outageStarts["ca"] = now - seconds
    }

    static var badFacts: [BadFact<AllFacts>] {
        [
            Fact(.startFails, .restart, .failure) { $0.servers.append(Finding(.startFails, cause)) },
            Fact(.moduleMissing, .serving, .warning) { $0.missingModule = ("nginx.conf", "") },
            Fact(.providerFileMissing, .restart, .warning) { $0.providerFileRepair = "adopt" },
            Fact(.settingsNotLoaded, .restart, .warning) {
                $0.changedSettings = ChangedSettings(file: "settings", mayHaveNewCredential: false)
            },
            Fact(.credentialNotLoaded, .renewal, .failure) { $0.changedCredentialFile = "key" },
            Fact(.tokenFileUnreadable, .serving, .failure) { $0.unreadableTokenFiles = [("token", "nobody")] },
            Fact(.upstreamRejects, .serving, .failure) { $0.certificatesWithoutClientAuth = [("proxy", "a.pem")] },
            Fact(.wrongStaplingFile, .serving, .failure) { $0.staplingFiles[0].fits = false },
            Fact(.fixedStaplingFile, .renewal, .warning) { $0.staplingFiles[0].isCertificateReplaced = true },
            Fact(.kmsUnavailable, .serving, .failure) { $0.failedLogins = [("kms", cause)] },
            Fact(.kmsUnavailable, .serving, .failure) { $0.failedRenewers = [("kms", outage)] },
            Fact(.renewalBlocked, .renewal, .failure) { $0.failedRenewers = [("kms", cause)] },
            Fact(.credentialTouched, .renewal, .warning) { $0.touchedCredentialFile = "key" },
            Fact(.startFails, .restart, .failure) { $0.takenAddresses = ["*:8080"] },
            Fact(.reloadPending, .restart, .warning) { $0.unloadedFile = "nginx.conf" },
            Fact(.reloadPending, .restart, .warning) {
                $0.unloadedCertificates = [("www", now - day...now + 89 * day)]
            },
            Fact(.overdue, .renewal, .failure) { $0.unloadedCertificates = [("www", now - 89 * day...now + day)] },
            Fact(.expired, .serving, .failure) { $0.unloadedCertificates = [("www", now - 90 * day...now - 1)] },
            Fact(.credentialNotLoaded, .renewal, .failure) {
                $0.changedSettings = ChangedSettings(file: "settings", mayHaveNewCredential: true)
            },
            Fact(.otherAddress, .serving, .warning) { $0.missedAddresses = [("www", "[::]:443")] },
            Fact(.loginLimited, .renewal, .warning) { $0.loginLimits = [cause] },
            Fact(.caRenewed, .renewal, .warning) { $0.outdatedCAs = [("kms", now)] },
            expiring(.tlsExpiring, .kmsCertificate(endpoint: "kms")),
            expiring(.tlsExpiring, .caCertificate(endpoint: "kms")),
            expiring(.tlsExpiring, .clientCertificate(endpoint: "kms")),
            expiring(.credentialExpiring, .credential(endpoint: "kms", remedy: nil)),
            expiring(.keyExpiring, .key(name: "www")),
            expiring(.issuerExpiring, .intermediate(site: "www")),
            Fact(.endsBeforeCertificate, .renewal, .warning) {
                $0.endDates = [EndDate(of: .key(name: "www"), end: now + 30 * day, neededUntil: now + 31 * day)]
            },
            Fact(.nodeDown, .failover, .warning) { stopNode(for: 21_600, &$0) },
            Fact(.cannotFailOver, .failover, .failure) { stopNode(for: 21_601, &$0) },
            Fact(.cannotFailOver, .failover, .failure) {
                stopNode(for: 0, &$0)
                $0.secondKMSs[0].remove(at: 1)
            },
            Fact(.cannotFailOver, .failover, .failure) { $0.secondKMSs[0][0].state = .failed(cause) },
            Fact(.cannotFailOver, .failover, .failure) { $0.secondKMSs[0][3].state = .failed(outage) },
            Fact(.cannotFailOver, .failover, .failure) { $0.secondKMSs[0][3] = (.standby, "kms", .failed(outage)) },
            Fact(.renewalBlocked, .renewal, .failure) { $0.renewalObstacles = [("www", cause)] },
            Fact(.renewalAdvice, .renewal, .warning) { $0.renewalAdvice = [("www", cause)] },
            Fact(.shortOutage, .renewal, .warning) { stopCA(for: 21_600, &$0) },
            Fact(.renewalBlocked, .renewal, .failure) { stopCA(for: 21_601, &$0) },
            Fact(.renewalBlocked, .renewal, .failure) { stopCA(for: 0, isTemporary: false, &$0) },
            Fact(.runFailedRecently, .renewal, .warning) { $0.failedRuns = [failedRun(for: 21_600, mayBeOver: true)] },
            Fact(.runFailed, .renewal, .failure) { $0.failedRuns = [failedRun(for: 21_601, mayBeOver: true)] },
            Fact(.runFailed, .renewal, .failure) { $0.failedRuns = [failedRun(for: 0, mayBeOver: false)] },
            Fact(.diskFull, .renewal, .failure) { $0.fullDirectories = ["/etc"] },
            Fact(.nginxDisabled, .restart, .warning) { $0.disabledUnits = ["nginx"] },
            Fact(.unitDisabled, .restart, .failure) { $0.disabledUnits = ["kmsd"] },
            Fact(.alarmFailed, .renewal, .failure) { $0.alarmFailure = "no sendmail" },
            Fact(.noAlarm, .renewal, .warning) { $0.lacksAlarm = true },
            Fact(.alarmUnscheduled, .renewal, .warning) { $0.lacksAlarmTimer = true },
            Fact(.checkFailed, .renewal, .failure) { $0.failedProbes = [cause] },
            Fact(.shortOutage, .renewal, .warning) { $0.failedProbes = [outage] },
        ]
    }

    @Test func eachBadFactYieldsItsFinding() throws {
        #expect(Self.healthy.findings(at: Self.now).allSatisfy { $0.level == .ok })
        for fact in Self.badFacts {
            var facts = Self.healthy
            try fact.apply(&facts)
            fact.expect(in: facts.findings(at: Self.now))
        }
    }

    @Test func whatWasNotCheckedIsNotOK() {
        var facts = AllFacts()
        facts.secondKMSs = [[(.fallback, "kms", .partlyChecked)]]
        #expect(facts.findings(at: Self.now).map(\.level) == [.unknown])
    }
}
