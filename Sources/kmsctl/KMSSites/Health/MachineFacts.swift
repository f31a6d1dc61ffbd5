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

    /// The site's file has a new certificate, but NGINX serves one with this validity.
    package typealias UnloadedCertificate = (site: String, served: ClosedRange<Int64>)

    package enum AddressFaultKind {
        /// The site's block listens on the address, and the handshake has this fault.
        case ownListener(String)
        /// Only other blocks listen on this address.
        case otherBlock(String)
    }

    package typealias AddressFault = (site: String, kind: AddressFaultKind)

    // NGINX
    package var start: Result<Void, CommandFailure>?
    package var missingModule: (configuration: String, remedy: String)?
    /// The command that adds the file which would replace a removed NGINX module.
    package var providerFileRepair: String?
    /// The module's settings, if the running NGINX has read other ones.
    package var changedSettingsFile: String?
    /// The credential's file, if it has changed since NGINX's last reload, and the workers cannot read it themselves.
    package var changedCredentialFile: String?
    /// The same file, if only its name, owner or mode is known to have changed.
    package var touchedCredentialFile: String?
    /// The addresses of `listen` lines on which another program listens.
    package var takenAddresses: [String] = []
    /// A configuration file that was written after the last reload.
    package var unloadedFile: String?
    package var unloadedCertificates: [UnloadedCertificate] = []
    package var addressFaults: [AddressFault] = []
    package var unreadableTokenFiles: [(path: String, worker: String)] = []
    package var certificatesWithoutClientAuth: [(directive: String, path: String)] = []
    package var staplingFiles: [(path: String, certificate: String, fits: Bool, isCertificateReplaced: Bool)] = []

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
    package var rotations: [RotationFacts] = []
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
    var unreachable: [String] {
        let endpoints = secondKMSs.joined().filter { $0.state.failure?.code == .unreachable }.map(\.endpoint)
        return endpoints + caOutages.map(\.url)
    }
}

extension MachineFacts.SecondKMSState {
    var failure: CommandFailure? { if case .failed(let failure) = self { failure } else { nil } }
}

package struct CAOutage {
    let url: String
    let cause: CommandFailure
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
    let command: String
    let cause: String
    /// Since when each run has failed.
    let since: Int64
    /// Whether the cause is an outage, or something that status checks itself.
    let mayBeOver: Bool
    /// The systemd service that ran the job, if systemd is the source of this fact.
    var service: String?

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
