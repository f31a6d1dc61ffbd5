// SPDX-License-Identifier: Apache-2.0
import FoundationEssentials

/// A report in a KMS that only stores it. The sender adds the KMS's time, and the reader checks everything.
package struct StoredReport: Codable, Sendable {
    package private(set) var time: Int64
    package private(set) var report: ServerReport

    package init(_ report: ServerReport, at time: Int64) {
        self.report = report
        self.time = time
    }

    /// What cannot be used becomes a failure of its sender.
    package init(
        text: String, of role: ServerReport.Role, host: String, at now: Int64,
        replacing isDeceptive: (Unicode.Scalar) -> Bool
    ) {
        guard text.utf8.count <= ServerReport.maxBodyBytes,
            let stored = try? JSONDecoder().decode(Self.self, from: Data(text.utf8)), stored.report.role == role,
            stored.time > 0, let checked = try? stored.report.checked(replacing: isDeceptive)
        else {
            self.init(ServerReport(role, host: String(host.prefix(64)), version: ""), at: now)
            report.addFailure("its report is invalid")
            return
        }
        self.init(checked, at: min(stored.time, now))
        // Such a report would never become old.
        if stored.time > now + FleetClock.reportInterval { report.addFailure("its clock is ahead of the KMS's") }
    }

    /// The JSON, with as many sites as fit. A sender lists its failures first.
    package func text(maxBytes: Int) throws -> String {
        var part = self
        while true {
            let data = try JSONEncoder().encode(part)
            guard data.count > maxBytes, !part.report.sites.isEmpty else {
                return String(decoding: data, as: UTF8.self)
            }
            if part.report.sites.count == report.sites.count { part.report.addTruncation(of: report.sites.count) }
            part.report.sites.removeLast(part.report.sites.count / 10 + 1)
        }
    }
}
