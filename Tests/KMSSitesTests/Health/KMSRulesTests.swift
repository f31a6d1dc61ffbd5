// SPDX-License-Identifier: Apache-2.0
import KMSFleet
import KMSModel
import KMSSupport
import Testing

struct KMSRulesTests {
    typealias Facts = (state: LastBackup, keyCreation: Int64)
    private typealias Fact = BadFact<Facts>

    private static let now: Int64 = 1_800_000_000
    private static let backupStart = now - 40 * 3_600

    private static func state(hasFailed: Bool = false, lostFiles: [String] = []) -> LastBackup {
        LastBackup(startedAt: Timestamp(seconds: backupStart), hasFailed: hasFailed, lostFiles: lostFiles)
    }

    static var badFacts: [BadFact<Facts>] {
        [
            Fact(.kmsdStartFails, .restart, .failure) { $0.state = state(lostFiles: ["master.key"]) },
            Fact(.kmsdStartFails, .restart, .failure) { $0.state.hasInvalidSettings = true },
            Fact(.kmsdLosesName, .restart, .failure) { $0.state.lostNames = ["kms.example.com"] },
            Fact(.auditNotForwarded, .backup, .failure) { $0.state.isForwardingStalled = true },
            Fact(.standbyResponds, .renewal, .failure) { $0.state.isStandby = true },
            Fact(.masterKeyUntested, .backup, .warning) { $0.state.hasUntestedMasterKey = true },
            Fact(.masterKeyOverdue, .backup, .failure) {
                $0.state.hasUntestedMasterKey = true
                $0.state.untestedSince = Timestamp(seconds: now - 36 * 3_600 - 1)
            },
            Fact(.backupOnDataDisk, .backup, .warning) { $0.state.isOnDataDisk = true },
            Fact(.masterKeyOnDataDisk, .backup, .warning) { $0.state.hasMasterKeyOnDataDisk = true },
            Fact(.backupFailed, .backup, .failure) { $0.state = state(hasFailed: true) },
            Fact(.backupFailed, .backup, .failure) { $0.state.isUnresponsive = true },
            Fact(.backupFailed, .backup, .failure) { $0.state.failedCopies = ["/backup"] },
            Fact(.backupDamaged, .backup, .failure) { $0.state.isDamaged = true },
            Fact(.backupKept, .backup, .warning) { $0.state.unrelatedFiles = ["/backup/kmsd-Mon"] },
            Fact(.backupKept, .backup, .warning) { $0.state.oldKeyFiles = ["/backup/kmsd-Mon"] },
            Fact(.backupPending, .backup, .warning) { $0.state.testedAt = Timestamp(seconds: backupStart) },
            Fact(.backupPending, .backup, .warning) { $0.state.testedAt = Timestamp(seconds: now + 40 * 3_600) },
            Fact(.backupPending, .backup, .warning) { $0.state.revokedAt = Timestamp(seconds: now) },
            Fact(.backupMissing, .backup, .failure) { $0.state.revokedAt = Timestamp(seconds: backupStart) },
            Fact(.backupMissing, .backup, .failure) { $0.state.newerKeys = ["1"] },
            Fact(.backupMissing, .backup, .failure) {
                $0.state.newerKeys = Array(repeating: "2", count: LastBackup.maxNewerKeys)
            },
            Fact(.backupPending, .backup, .warning) { $0.keyCreation = now - 36 * 3_600 },
            Fact(.backupMissing, .backup, .failure) { $0.keyCreation = now - 36 * 3_600 - 1 },
            Fact(.backupMissing, .backup, .failure) { $0.keyCreation = backupStart },
            Fact(.backupMissing, .backup, .failure) { $0.state = LastBackup(startedAt: nil, hasFailed: false) },
        ]
    }

    private func findings(_ facts: Facts) -> [Finding] {
        KMSRules.findings(facts.state, keys: [("1", "www", facts.keyCreation)], at: Self.now)
    }

    @Test func anUntestedBackupIsNeverOK() {
        var state = Self.state()
        state.hasUntestedMasterKey = true
        #expect(findings((state, Self.backupStart - 1)).map(\.kind) == [.masterKeyUntested])
    }

    @Test func eachBadFactYieldsItsFinding() throws {
        let healthy: Facts = (Self.state(), Self.backupStart - 1)
        #expect(findings(healthy).map(\.level) == [.ok])
        for fact in Self.badFacts {
            var facts = healthy
            try fact.apply(&facts)
            fact.expect(in: findings(facts))
        }
    }
}
