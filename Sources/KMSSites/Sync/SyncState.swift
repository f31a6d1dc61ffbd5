// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSChains
import KMSNginx
import KMSSupport

/// What one run of `kmsctl nginx sync` leaves for the next. It is beside the PID file, and losing it does no harm.
struct SyncState: Codable {
    struct Site: Codable {
        /// When it was last checked in the KMS, and at its CA.
        var checked: Int64 = 0
        var checkedAtCA: Int64 = 0
        var hasRenewalFailed: Bool = false
        var hasDeploymentFailed: Bool = false
    }

    var sites: [String: Site] = [:]
    var metricsFile: String?

    private static func path(_ nginx: LocalNginx) -> String { nginx.configuration.pidFile + ".kms-sync" }

    init(_ nginx: LocalNginx) {
        if let state = try? JSONDecoder().decode(
            Self.self, from: Data(GivenFile(path: Self.path(nginx), limit: 64 << 20).bytes))
        {
            self = state
        }
    }

    subscript(site: SyncSite) -> Site {
        get { sites[site.file] ?? Site() }
        set { sites[site.file] = newValue }
    }

    /// Writes the state and the metrics of exactly these sites. Without any, it deletes both files.
    mutating func save(_ all: [SyncSite], _ nginx: LocalNginx) throws {
        guard !all.isEmpty else {
            for case let file? in [metricsFile, Self.path(nginx)] { _ = try PrivateFile.remove(file) }
            return
        }
        sites = Dictionary(all.map { ($0.file, self[$0]) }) { first, _ in first }
        try PrivateFile.replace(Self.path(nginx), with: Array(JSONEncoder().encode(self)), mode: 0o600)
        guard let metricsFile else { return }
        let deployments = all.map {
            RunMetrics(
                "kms_deploy", key: $0.name, isSuccess: !self[$0].hasDeploymentFailed, validity: $0.served?.validity)
        }
        let renewals = all.filter { $0.adopted != nil }.map {
            RunMetrics("kms_renewal", key: $0.name, isSuccess: !self[$0].hasRenewalFailed, validity: $0.local?.validity)
        }
        try RunMetrics.write(deployments + renewals, to: metricsFile)
    }
}
