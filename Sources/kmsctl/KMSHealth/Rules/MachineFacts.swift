// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import KMSFleet

/// What the probes have seen of a machine, beyond its single sites. It is only data, which `MachineRules` judges.
///
/// A probe that has not run leaves its facts empty.
package struct MachineFacts {
    /// An error, with the site or the file that it concerns.
    package typealias Obstacle = (subject: String?, cause: CommandFailure)

    package enum SecondKMSKind {
        /// An endpoint with data of its own, which can be outdated.
        case standby
        /// An endpoint of a KMS that replicates its keys.
        case node
        case fallback
    }

    package enum SecondKMSState {
        case ready
        /// The login works, but the run has not looked for every key.
        case partlyChecked
        case failed(CommandFailure)
    }

    package typealias SecondKMS = (kind: SecondKMSKind, endpoint: String, state: SecondKMSState)

    /// What each server has found about itself.
    package var servers: [Finding] = []

    // The KMS
    package var endDates: [EndDate] = []
    package var loginLimits: [CommandFailure] = []
    package var failedLogins: [Obstacle] = []
    /// When this machine's copy of a CA certificate expires, which kmsd has renewed.
    package var outdatedCAs: [(endpoint: String, expiry: Int64)] = []
    /// One list for each slot.
    package var secondKMSs: [[SecondKMS]] = []

    // Renewal
    /// What keeps a renewer from seeing its sites, with the endpoint of its KMS.
    package var failedRenewers: [Obstacle] = []
    package var renewalObstacles: [Obstacle] = []
    package var renewalAdvice: [Obstacle] = []
    /// What is left of the replacements of keys.
    package var rotations: [Finding] = []
    /// What concerns the CAs with which a renewer issues.
    package var authorities: [Finding] = []
    package var caOutages: [CAOutage] = []
    /// Since when the timer's runs have not reached a node or a CA, by its URL.
    package var outageStarts: [String: Int64] = [:]

    // The system
    /// The units that run now, but would not after a reboot.
    package var disabledUnits: [String] = []
    package var failedRuns: [FailedRun] = []
    package var fullDirectories: [String] = []
    package var alarmFailure: String?
    package var lacksAlarm: Bool = false
    /// Whether there is an alarm command, but its timer is not running.
    package var lacksAlarmTimer: Bool = false
    package var failedProbes: [CommandFailure] = []

    package init() {}

    /// The nodes and CAs that have not responded.
    package var unreachable: [String] {
        let endpoints = secondKMSs.joined().filter { $0.state.failure?.code == .unreachable }.map(\.endpoint)
        return endpoints + caOutages.map(\.url)
    }
}

extension MachineFacts.SecondKMSState {
    package var failure: CommandFailure? { if case .failed(let failure) = self { failure } else { nil } }
}

package struct CAOutage {
    package let url: String
    package let cause: CommandFailure
    /// Whether the outage can end without a change on this machine.
    let isTemporary: Bool

    package init(url: String, cause: CommandFailure, isTemporary: Bool) {
        self.url = url
        self.cause = cause
        self.isTemporary = isTemporary
    }
}

/// The last run of a timer's job, if it has failed.
package struct FailedRun: Codable {
    /// The command that repeats the run.
    package let command: String
    package let cause: String
    /// Since when each run has failed.
    package let since: Int64
    /// Whether the cause is an outage, or something that status checks itself.
    let mayBeOver: Bool
    /// The systemd service that ran the job, if systemd is the source of this fact.
    package var service: String?

    static var backupUnits: [String] { ["kmsd-backup", "kms-snapshot"] }
    var isBackup: Bool {
        Self.backupUnits.contains { service == $0 + ".service" || service?.hasPrefix($0 + "@") == true }
    }

    package init(command: String, cause: String, since: Int64, mayBeOver: Bool) {
        self.command = command
        self.cause = cause
        self.since = since
        self.mayBeOver = mayBeOver
    }
}
