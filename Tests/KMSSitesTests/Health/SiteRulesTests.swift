// SPDX-License-Identifier: Apache-2.0
import Foundation
import KMSAdmin
import KMSChains
import KMSFleet
import KMSModel
import KMSSites
import TestSupport
import Testing

struct SiteRulesTests {
    @Test(arguments: SimulatedServer.Kind.allCases, 1...3 as ClosedRange<UInt64>)
    func noFurtherProblemHidesTheLastDay(kind: SimulatedServer.Kind, seed: UInt64) throws {
        var chance = SyncPropertyTests.Chance(state: seed)
        let server = try SimulatedServer(kind, isListed: true)
        #expect(try server.status()?.findings.hasFailure == false)
        let left = try #require(server.loaded).expiry - server.clock.time.seconds
        server.clock.advance(seconds: .init(left - Int64.random(in: 60...86_400, using: &chance)))
        let events: [() throws -> Void] = [
            { _ = try server.kms.rotate(key: "www") },
            { server.kms.stored = try server.issue() },
            { server.kms.disabledVersions.insert(0) },
            { server.isKMSUp = false },
        ]
        var last = try #require(try server.status())
        #expect(last.state == .overdue)
        for event in events.shuffled(using: &chance) {
            try event()
            let status = try #require(try server.status())
            #expect(status.findings.contains { $0.question == .renewal && $0.level == .failure })
            #expect(!last.state.isWorse(than: status.state))
            last = status
        }
    }

    private func names(where isWanted: (FindingKind) -> Bool) -> String {
        Set(FindingKind.allCases.prefix { $0 != .moduleMissing }.filter(isWanted).map(\.name))
            .subtracting(["missing-name", "step-failed"]).sorted().joined(separator: " ")
    }

    /// The values of version 0.3.0, which scripts see in exit codes, JSON and metrics.
    @Test func releasedStates() {
        #expect(names { $0.severity == .ok } == "dynamic key-file ok")
        #expect(
            names { $0.severity == .warning }
                == "awaiting-certificate ca-unreachable former-key key-rotated outdated overdue partly-adopted renewal-due unscheduled wrong-name"
        )
        #expect(
            names { $0.has(.affectsClients) }
                == "expired file-missing file-unusable handshake-fails invalid key-mismatch nginx-stopped not-served reverted revoked wrong-name"
        )
        #expect(
            names { $0.has(.preventsRenewal) }
                == "ca-unreachable chain-unusable file-unusable interrupted key-disabled key-missing reverted unused")
    }

    @Test func noCommandIsStricterThanStatus() {
        for kind in FindingKind.allCases where kind.row.level != .failure {
            #expect(kind.severity <= kind.row.level && !kind.has(.affectsClients) && !kind.has(.preventsRenewal))
            switch kind.row.doctor {
            case nil, .warns?: break
            default: Issue.record("doctor fails for \(kind)")
            }
        }
    }
}
