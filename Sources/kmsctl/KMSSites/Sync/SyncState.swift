// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSFleet
import KMSNginx
import KMSSupport

/// What one run of `kmsctl nginx sync` leaves for the next. It is beside the PID file, and losing it does no harm.
struct SyncState: Codable {
    struct Failure: Codable {
        let step: SiteStep
        let code: CommandFailure.Code
        let message: String
        let remedy: String?
    }

    struct Entry: Codable {
        /// When the site last had a full check, and when its CA was last asked.
        var checked: Int64 = 0
        var checkedAtCA: Int64 = 0
        var caOutageStart: Int64?
        /// The step that failed in the last run.
        var failure: Failure?
        /// The fingerprint of the installed certificate at the last full check.
        var certificate: String?

        var keyExpiry: Int64?
        // For the metrics of a run that leaves this site out.
        var state: FindingKind?
        var hasRenewalFailed: Bool = false
        var hasDeploymentFailed: Bool = false
        var servedValidity: ClosedRange<Int64>?
        var storedValidity: ClosedRange<Int64>?
    }

    private var sites: [String: Entry] = [:]
    var metricsFile: String?
    /// When a run last covered all sites.
    var lastRun: Int64?
    var startTest: StartTest.Pass?
    /// The result of the last start test.
    var starts: Bool?
    /// True from an adoption that has found NGINX stopped, until a sync sees NGINX running.
    var awaitsFirstStart: Bool?

    private static func path(_ nginx: LocalNginx) -> String { nginx.configuration.pidFile + ".kms-sync" }

    init(_ nginx: LocalNginx) {
        if let state = try? JSONDecoder().decode(
            Self.self, from: Data(GivenFile(path: Self.path(nginx), limit: 64 << 20).bytes))
        {
            self = state
        }
    }

    /// The files of the last run's sites that none of these has.
    func files(besides current: [Site]) -> Set<String> { Set(sites.keys).subtracting(current.map(\.certificateFile)) }

    subscript(site: Site) -> Entry {
        get { (site.isManaged ? sites[site.certificateFile] : nil) ?? Entry() }
        set { sites[site.certificateFile] = newValue }
    }

    mutating func remember(_ status: SiteStatus, _ depth: Observer.Depth) {
        let seen = status.observation
        var entry = self[status.site]
        // A quick check cannot see that this has ended.
        let isUnseen = entry.state == .keyRotated && seen.keys == nil
        if depth == .full || !isUnseen { entry.state = status.state }
        if depth == .full {
            entry.checked = seen.now
            entry.certificate = seen.installed?.fingerprint
        }
        entry.keyExpiry = seen.keyExpiry
        let failedStep = entry.failure?.step
        entry.hasRenewalFailed = failedStep?.changesStore == true || status.has(.preventsRenewal)
        entry.hasDeploymentFailed = failedStep?.changesStore == false || status.state.severity == .failure
        entry.servedValidity = seen.servedChain?.validity ?? entry.servedValidity
        entry.storedValidity = seen.storedChain?.validity ?? entry.storedValidity
        self[status.site] = entry
    }

    /// Writes the state and the metrics of exactly these sites. Without any, it deletes both files.
    mutating func save(_ all: [Site], _ nginx: LocalNginx) throws {
        guard !all.isEmpty else {
            for case let file? in [
                metricsFile, Self.path(nginx), RunRecord.path(of: nginx), SentReports.path(of: nginx),
            ] { _ = try PrivateFile.remove(file) }
            return
        }
        sites = Dictionary(all.map { ($0.certificateFile, self[$0]) }) { first, _ in first }
        try PrivateFile.replace(Self.path(nginx), with: Array(JSONEncoder().encode(self)), mode: 0o600)
        // A site with its own timer has its own metrics.
        if let metricsFile { try RunMetrics.write(all.filter { !$0.hasOwnTimer }.flatMap(metrics), to: metricsFile) }
    }

    private func metrics(of site: Site) -> [RunMetrics] {
        let entry = self[site]
        var deployment = RunMetrics(
            "kms_deploy", key: site.name, isSuccess: !entry.hasDeploymentFailed && starts != false,
            validity: entry.servedValidity)
        deployment.state = entry.state
        let renewal = RunMetrics(
            "kms_renewal", key: site.name, isSuccess: !entry.hasRenewalFailed, validity: entry.storedValidity)
        return site.isRenewedBySync ? [deployment, renewal] : [deployment]
    }
}
