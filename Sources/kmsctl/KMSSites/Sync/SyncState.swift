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
        var checkedAtCA: Int64 = 0
        var caOutageStart: Int64?
        /// The step that failed in the last run.
        var failure: Failure?
        /// The fingerprint of the installed certificate at the last full check.
        var certificate: String?

        var keyExpiry: Int64?
        /// How a handshake selects the site, for when the configuration no longer shows that.
        var target: TLSProbe?
        // For the metrics of a run that leaves this site out.
        /// A `FindingKind`. As text, one that another release has written does not spoil the file.
        var state: String?
        var hasRenewalFailed: Bool = false
        var hasDeploymentFailed: Bool = false
        var servedValidity: ClosedRange<Int64>?
        var storedValidity: ClosedRange<Int64>?
    }

    private var sites: [String: Entry] = [:]
    /// The number of runs, which decides whose turn it is.
    var turn: UInt?
    var metricsFile: String?
    /// When a run last covered all sites.
    var lastRun: Int64?
    var startTest: StartTest.Pass?
    /// The result of the last start test.
    var starts: Bool?
    /// True from an adoption that has found NGINX stopped, until a sync sees NGINX running.
    var awaitsFirstStart: Bool?

    private static var suffix: String { ".kms-sync" }

    private static func path(_ nginx: LocalNginx) -> String { nginx.statePrefix + suffix }

    init(pidFile: String) {
        let bytes = try? GivenFile(path: pidFile + Self.suffix, limit: 64 << 20).bytes
        if let state = try? JSONDecoder().decode(Self.self, from: Data(bytes ?? [])) { self = state }
    }

    init(_ nginx: LocalNginx) { self.init(pidFile: nginx.statePrefix) }

    var targets: [TLSProbe] { sites.sorted { $0.key < $1.key }.compactMap(\.value.target) }

    /// A block with a reverted key line has the certificate of a managed site.
    private static func key(of site: Site) -> String { (site.isManaged ? "" : "other:") + site.certificateFile }

    subscript(site: Site) -> Entry {
        get { sites[Self.key(of: site)] ?? Entry() }
        set { sites[Self.key(of: site)] = newValue }
    }

    mutating func remember(_ status: SiteStatus, _ depth: Observer.Depth) {
        let seen = status.observation
        var entry = self[status.site]
        // A quick check cannot see that this has ended.
        let isUnseen = entry.state == FindingKind.keyRotated.rawValue && seen.keys == nil
        if depth == .full || !isUnseen { entry.state = status.state.rawValue }
        if depth == .full { entry.certificate = seen.installed?.fingerprint }
        entry.keyExpiry = seen.keyExpiry
        entry.target = status.isUnused && !seen.hasSigned ? nil : seen.target
        let failedStep = entry.failure?.step
        entry.hasRenewalFailed = failedStep?.changesStore == true || status.preventsRenewal
        entry.hasDeploymentFailed =
            failedStep?.changesStore == false || (status.isBroken && status.state.level == .failure)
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
        sites = Dictionary(all.map { (Self.key(of: $0), self[$0]) }) { first, _ in first }
        try PrivateFile.replace(Self.path(nginx), with: Array(JSONEncoder().encode(self)), mode: 0o600)
        if let metricsFile { try RunMetrics.write(all.filter(\.isManaged).flatMap(metrics), to: metricsFile) }
    }

    private func metrics(of site: Site) -> [RunMetrics] {
        let entry = self[site]
        var deployment = RunMetrics(
            "kms_deploy", key: site.name, isSuccess: !entry.hasDeploymentFailed && starts != false,
            validity: entry.servedValidity)
        deployment.state = entry.state.flatMap(FindingKind.init)
        let renewal = RunMetrics(
            "kms_renewal", key: site.name, isSuccess: !entry.hasRenewalFailed, validity: entry.storedValidity)
        return site.isRenewedBySync ? [deployment, renewal] : [deployment]
    }
}
