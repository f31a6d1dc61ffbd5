// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSFleet
import KMSHealth
import KMSSupport

/// What the last run of `kmsctl nginx sync` leaves for status and for the next run. It is one file, which a reboot deletes.
package final class SyncState: Codable {
    /// A passed test of a server's start.
    package struct Pass: Codable {
        /// The digest of what the server reads at its start.
        package let files: String
        package let time: Int64

        package init(files: String, time: Int64) {
            self.files = files
            self.time = time
        }
    }

    struct Report: Codable {
        let slot: String?
        /// See `Machine.instance`.
        let instance: String?
        var content: ServerReport
    }

    package struct Failure: Codable {
        package let step: SiteStep
        package let code: CommandFailure.Code
        package let message: String
        package let remedy: String?

        init(at step: SiteStep, _ failure: CommandFailure) {
            self.step = step
            code = failure.code
            message = failure.message
            remedy = failure.remedy
        }
    }

    package struct Entry: Codable {
        package var server: String?
        /// Nil unless it is managed.
        var name: String?

        package var caOutageStart: Int64?
        /// The step that failed in the last run.
        package var failure: Failure?
        /// The fingerprint of the installed certificate at the last full check.
        package var certificate: String?

        var keyExpiry: Int64?
        /// How a handshake selects the site, for when the configuration no longer shows that.
        package var target: TLSProbe?
        /// Where the next turn through its further listeners begins, and the one that has failed.
        var listenerTurn: UInt?
        var failedListener: TLSProbe?
        // For the metrics of a run that leaves this site out.
        /// A `FindingKind`. As text, one that another release has written does not spoil the file.
        package var state: String?
        var hasRenewalFailed: Bool = false
        var hasDeploymentFailed: Bool = false
        var servedValidity: ClosedRange<Int64>?
        var storedValidity: ClosedRange<Int64>?
    }

    private var sites: [String: Entry] = [:]
    /// The number of runs, which decides whose turn it is.
    var turn: UInt?
    package var metricsFile: String?
    /// When a run last covered all sites.
    package var lastRun: Int64?
    /// By server.
    var startTests: [String: Pass]?
    /// The result of the last start test.
    package var starts: Bool?
    /// True from an adoption that has found its server stopped, until a sync sees it running.
    package var awaitsFirstStart: Bool?

    package var run: RunRecord?
    /// The last reports. They stand in for a server that cannot be read, whose keys must not look unused.
    var reports: [Report]?
    private var path: String = ""

    private enum CodingKeys: String, CodingKey {
        case sites, turn, metricsFile, lastRun, startTests, starts, awaitsFirstStart, run, reports
    }

    private init() {}

    package static func load(prefix: String) -> SyncState {
        let path = prefix + ".kms-sync"
        let bytes = try? GivenFile(path: path, limit: 64 << 20).bytes
        let state = (try? JSONDecoder().decode(SyncState.self, from: Data(bytes ?? []))) ?? SyncState()
        state.path = path
        return state
    }

    /// The certificate files of the managed sites.
    package var files: [String] { sites.keys.filter { $0.hasPrefix("/") } }

    package func hasSites(of server: ServerName) -> Bool { sites.values.contains { $0.server == server.text } }

    func targets(of server: ServerName) -> [TLSProbe] {
        sites.filter { $0.value.server == server.text }.sorted { $0.key < $1.key }.compactMap(\.value.target)
    }

    /// A block with a reverted key line has the certificate of a managed site.
    private static func key(of site: InstalledSite) -> String {
        (site.isManaged ? "" : "other:") + site.certificateFile
    }

    subscript(site: InstalledSite) -> Entry {
        get { sites[Self.key(of: site)] ?? Entry() }
        set { sites[Self.key(of: site)] = newValue }
    }

    func remember(_ status: SiteStatus, _ depth: Observer.Depth) {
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

    /// Forgets all other sites, except those of these servers.
    package func keep(_ all: [InstalledSite], andSitesOf servers: [ServerName] = []) {
        var kept = sites.filter { _, entry in servers.contains { $0.text == entry.server } }
        for site in all {
            var entry = self[site]
            entry.server = site.server.text
            entry.name = site.isManaged ? site.name : nil
            kept[Self.key(of: site)] = entry
        }
        sites = kept
    }

    /// The state is first, so that a failure of the metrics loses nothing. A site that is not among these has failed.
    func save(withMetricsOf all: [InstalledSite]) throws {
        try save()
        guard let metricsFile else { return }
        guard !sites.isEmpty else { return _ = try PrivateFile.remove(metricsFile) }
        let known = Set(all.map(Self.key))
        let unreadable = sites.filter { !known.contains($0.key) }.sorted { $0.key < $1.key }.compactMap { _, entry in
            entry.name.map { RunMetrics("kms_deploy", key: $0, isSuccess: false, validity: entry.servedValidity) }
        }
        try RunMetrics.write(all.filter(\.isManaged).flatMap(metrics) + unreadable, to: metricsFile)
    }

    var isEmpty: Bool { sites.isEmpty }

    package func forget(files: [String]) {
        for file in files { sites[file] = nil }
    }

    package func save() throws {
        guard !sites.isEmpty || run != nil else { return _ = try PrivateFile.remove(path) }
        try PrivateFile.replace(path, with: Array(JSONEncoder().encode(self)), mode: 0o600)
    }

    private func metrics(of site: InstalledSite) -> [RunMetrics] {
        let entry = self[site]
        var deployment = RunMetrics(
            "kms_deploy", key: site.name, isSuccess: !entry.hasDeploymentFailed && starts != false,
            validity: entry.servedValidity)
        deployment.state = entry.state.flatMap(FindingKind.init)
        let renewal = RunMetrics(
            "kms_renewal", key: site.name, isSuccess: !entry.hasRenewalFailed, validity: entry.storedValidity)
        return site.isSelfRenewed ? [deployment, renewal] : [deployment]
    }
}
