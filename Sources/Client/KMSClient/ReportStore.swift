// SPDX-License-Identifier: Apache-2.0
package import KMSBackend
package import KMSSupport

/// A KMS that stores the reports of one group's machines, without reading them.
package protocol ReportStore: Sendable {
    /// The web server whose role or policy this login has; nil if kmsctl has named neither.
    func ownServer(deadline: Deadline) -> RoleHolder?

    /// The size limit of one report.
    var maxReportBytes: Int { get }

    /// Lets the group's holders report, also those of an earlier release. It needs an administrator.
    func enableReports(for new: RoleHolder, deadline: Deadline) throws(BackendError)

    /// Whether the KMS has a place for reports, even if this login cannot read them. It needs an administrator.
    func keepsReports(deadline: Deadline) throws(BackendError) -> Bool

    /// The holders that should report. Only an administrator changes this list.
    func reporters(deadline: Deadline) throws(BackendError) -> [Reporter]

    /// Nil if no snapshot was recorded.
    func lastSnapshot(deadline: Deadline) throws(BackendError) -> SnapshotRecord?

    func hosts(of holder: RoleHolder, deadline: Deadline) throws(BackendError) -> [String]

    /// Returns nil if it was deleted meanwhile.
    func report(of holder: RoleHolder, host: String, deadline: Deadline) throws(BackendError) -> String?

    /// - Parameter text: nil deletes the report.
    func setReport(_ text: String?, of holder: RoleHolder, host: String, deadline: Deadline) throws(BackendError)
}

/// What the script that takes a cluster's snapshots has recorded. Times are seconds since 1970.
package struct SnapshotRecord: Sendable {
    /// When the last good snapshot began.
    package let start: Int64?
    /// Whether a later one has failed.
    package let hasFailed: Bool
    /// The script sets this during a snapshot. So each snapshot contains it, and a restored cluster shows it.
    package let unfinishedSince: Int64?

    package init(start: Int64?, hasFailed: Bool, unfinishedSince: Int64?) {
        self.start = start
        self.hasFailed = hasFailed
        self.unfinishedSince = unfinishedSince
    }
}

package struct Reporter: Sendable {
    package let holder: RoleHolder
    /// When it was put on the list, in seconds since 1970.
    package let since: Int64?
}

extension Backend {
    package var reportStore: (any ReportStore)? { administration as? any ReportStore }
}
