// SPDX-License-Identifier: Apache-2.0
internal import FoundationEssentials
internal import GRDB
internal import KMSStore

/// What the restore's checks say about a backup. The backup carries it under its MAC, so each exact copy has it too.
package struct BackupVerdict: Codable, Equatable, Sendable {
    package enum Grade: String, Codable, Sendable {
        case intact
        /// Audit records or statistics are damaged. A restore gives every key and permission.
        case damagedLog = "damaged-log"
        /// A restore needs an option, and may lose something.
        case damaged
    }

    package let grade: Grade
    /// Both tell one state of damage from the next.
    let findings: Int
    let firstFinding: String?

    var isAccepted: Bool { grade != .damaged }

    /// A backup that the checks have not accepted for one reason.
    init(damage: String) {
        grade = .damaged
        findings = 1
        firstFinding = damage
    }

    init(_ verification: Verification.Result) {
        findings = verification.findings
        firstFinding = verification.firstFinding
        if findings == 0 {
            grade = .intact
        } else {
            grade = findings == verification.logFindings.count ? .damagedLog : .damaged
        }
    }

    /// Whether a backup with this verdict can take the place of an earlier one, whose history it continues.
    static func `is`(_ later: BackupVerdict?, asGoodAs earlier: BackupVerdict?) -> Bool {
        later?.grade == .intact || later == earlier
    }
}

/// The damage that a restore has gone on with. Later backups do not report it again, and `kmsd verify` does.
struct AcceptedDamage: Codable {
    var logFindings: Set<String> = []
    /// Backups with an audit log up to this length may have keys that the restore has left out.
    var lossesThrough: Int64 = 0

    init(in db: Database) {
        guard let value = try? SettingStore.value(.acceptedDamage, in: db),
            let stored = try? JSONDecoder().decode(AcceptedDamage.self, from: Data(value))
        else { return }
        self = stored
    }

    func store(in db: Database) throws {
        try SettingStore.set(.acceptedDamage, Array(try JSONEncoder().encode(self)), in: db)
    }
}
