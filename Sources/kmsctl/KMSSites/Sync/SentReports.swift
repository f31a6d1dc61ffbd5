// SPDX-License-Identifier: Apache-2.0
import CommandSupport
import FoundationEssentials
import KMSAdmin
import KMSFleet
import KMSNginx
import KMSSupport

/// The last sync's reports. A sync that cannot even read its sites sends them again, with its own failure and new handshakes.
///
/// A report without the sites would tell the KMS that their keys are unused.
package struct SentReports: Codable {
    private struct Entry: Codable {
        let slot: String?
        let report: ServerReport
    }

    private let configuration: String
    private var entries: [Entry] = []

    private static var suffix: String { ".kms-reports" }

    static func path(of nginx: LocalNginx) -> String { nginx.statePrefix + suffix }

    init(of nginx: LocalNginx) { configuration = nginx.path.realPath }

    mutating func send(_ report: ServerReport, toSlot label: String?, _ kms: Connect) {
        entries.append(Entry(slot: label, report: report))
        do {
            try kms().send(report)
        } catch {
            Output.note("warning: the KMS has no report of this run. \(CommandFailure(error).sentence)")
        }
    }

    /// Without the file, a broken server is noticed when its reports stop.
    func save(for nginx: LocalNginx) {
        try? PrivateFile.replace(Self.path(of: nginx), with: Array(JSONEncoder().encode(self)), mode: 0o600)
    }

    /// - Parameter given: the path of NGINX's configuration, if it is not the default one.
    package static func resend(with finding: Finding, nginxConfiguration given: String?, _ options: ConnectionOptions) {
        var paths = LocalNginx.guessPaths(of: given)
        if given == nil, NginxProgram() == nil { paths.pidFile = LocalNginx.statePrefixWithoutNginx }
        let findings = [finding] + LastKnownSites.findings(pidFile: paths.pidFile)
        _ = resend(from: paths.pidFile + suffix, of: paths.configuration, options) { report in
            report.starts = finding.kind == .startFails ? false : nil
            report.setFindings(findings)
        }
    }

    /// Reports that the server no longer serves these sites. No sync may be left to do that.
    static func withdraw(of nginx: LocalNginx, _ options: ConnectionOptions, where isGone: (ServerReport.Site) -> Bool)
    {
        let sent = resend(from: path(of: nginx), of: nginx.path, options) { report in
            let names = report.sites.filter(isGone).map(\.name)
            report.sites.removeAll(where: isGone)
            report.findings?.removeAll { $0.parts?.allSatisfy(names.contains) == true }
        }
        sent?.save(for: nginx)
    }

    private static func resend(
        from file: String, of configuration: String, _ options: ConnectionOptions,
        _ change: (inout ServerReport) -> Void
    ) -> SentReports? {
        guard let last = try? JSONDecoder().decode(Self.self, from: Data(GivenFile(path: file, limit: 64 << 20).bytes)),
            last.configuration == configuration.realPath
        else { return nil }
        var sent = last
        sent.entries = []
        for entry in last.entries {
            var report = entry.report
            change(&report)
            let session = SharedSession(slot: entry.slot, options)
            withExtendedLifetime(session) { sent.send(report, toSlot: entry.slot, session.get) }
        }
        return sent
    }
}
